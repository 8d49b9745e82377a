# Fails if the strict level would reject all keys of the host.
settings=$(/usr/sbin/sshd -T 2>/dev/null) || exit 0
for key in $(echo "$settings" | sed -n 's/^hostkey //p'); do
    ssh-keygen -lf "$key" 2>/dev/null | grep -qE '(ED25519|RSA).$' && exit 0
done
echo 'the server has only an ECDSA key, which the strict level rejects; run `ssh-keygen -A`, and trust the new key'
exit 1
