# Fails if a `Match` block allows passwords.
find /etc/ssh/sshd_config /etc/ssh/sshd_config.d -type f \( -name sshd_config -o -name '*.conf' \) -exec awk '
    FNR == 1 { block = "" }
    tolower($1) == "match" { block = $0 }
    block != "" && tolower($0) ~ /^[ \t]*(password|kbdinteractive)authentication[ \t=]+yes/ {
        print "`" block "` in " FILENAME " still allows passwords."
        found = 1
    }
    END { exit found }' {} +
