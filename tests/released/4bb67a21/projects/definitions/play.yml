level_5: play
level_6: play
