# Asks the running server where the values of the settings in a file come from.
# usage: FILE
names=$(sed -n 's/^\([A-Za-z0-9_-]*\).*/\1/p' "$1" | tr 'a-z-' 'A-Z_' | sed "/./!d; s/.*/'&'/" | paste -sd ,)
rows=$(mariadb -NBre "SELECT lower(VARIABLE_NAME), GLOBAL_VALUE_ORIGIN, ifnull(GLOBAL_VALUE_PATH, '-'), GLOBAL_VALUE
    FROM information_schema.SYSTEM_VARIABLES WHERE VARIABLE_NAME IN ($names)") || exit 1
echo "$rows" | awk -F '\t' -v file="$1" '
    function plain(value,    power) {
        value = toupper(value)
        if (value ~ /^[0-9]+[KMGT]$/) return sprintf("%.0f", value * 1024 ^ index("KMGT", substr(value, length(value))))
        return value ~ /^(ON|TRUE|)$/ ? "1" : value ~ /^(OFF|FALSE)$/ ? "0" : value
    }
    BEGIN {
        while ((getline line <file) > 0) {
            name = value = line
            sub(/ .*/, "", name); gsub(/-/, "_", name)
            if (!sub(/^[^=]*= "/, "", value)) value = ""
            sub(/"$/, "", value)
            declared[tolower(name)] = value
        }
    }
    # The server reports other origins for values that it has derived or raised.
    $2 !~ /^(CONFIG|SQL|COMMAND-LINE)$/ || $2 == "CONFIG" && $3 == file || plain($4) == plain(declared[$1]) { next }
    {
        cause = $2 == "CONFIG" ? "remove it from " $3 ", and restart mariadb" : $2 == "SQL" ? "it was changed with SET GLOBAL: restart mariadb" : \
            "remove it from the command line, and restart mariadb"
        print $1 " is " $4 " instead of " declared[$1] "; " cause
        found = 1
    }
    END { exit found }'
