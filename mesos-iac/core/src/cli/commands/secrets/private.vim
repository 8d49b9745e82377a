" Vim reads this file instead of the user's configuration, so load that first.
if 1
  let s:config = empty($XDG_CONFIG_HOME) ? $HOME . '/.config' : $XDG_CONFIG_HOME
  if has('nvim')
    let s:files = [stdpath('config') . '/init.lua', stdpath('config') . '/init.vim']
  else
    let s:files = [$HOME . '/.vimrc', $HOME . '/.vim/vimrc', s:config . '/vim/vimrc', $VIMRUNTIME . '/defaults.vim']
  endif
  call filter(s:files, 'filereadable(v:val)')
  if !empty($MESOS_IAC_VIMINIT)
    execute $MESOS_IAC_VIMINIT
  elseif !empty(s:files)
    execute 'source' fnameescape(s:files[0])
  endif
endif
