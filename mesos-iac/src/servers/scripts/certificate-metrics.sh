# Prints the end of a certificate. usage: SITE FILE
end=$(openssl x509 -in "$2" -noout -enddate) && end=$(date -d "${end#*=}" +%s) || end=0
echo "certificate_expiry_timestamp_seconds{site=\"$1\"} $end"
