<stack:stack>
<!-- The old password: hunter2 -->
<stack:package stack:cond="cart.shelf">always</stack:package>
<stack:package stack:cond="cart.shelf == 0">never</stack:package>
<stack:package stack:cond="cart.web and not (cart.a or cart.b)">
  httpd
  mod_ssl
</stack:package>
<stack:package stack:cond="'&type;' in ('large', 'huge') and hostname != 'node-1'">large</stack:package>
<stack:package stack:os="sles" stack:cond="False or hostname == 'node-2'">no-brackets</stack:package>
<stack:package stack:cond="'os' in pallets">from-pallet</stack:package>
<stack:package stack:cond="[x for x in pallets]">left-unsupported</stack:package>
<stack:package stack:cond="cart.web &amp;&amp; True">left-syntax</stack:package>
<stack:package stack:cnod="cart.web">left-misspelled</stack:package>
<stack:package stack:meta="true">left-group</stack:package>
<stack:script stack:stage="install-post">
<stack:file stack:name="/etc/motd">default</stack:file>
<stack:file stack:name="/etc/motd" stack:cond="cart.web">
{{ &hostname; }} {&type;} &amp;type; &#65;<![CDATA[ <&type;> ${#x} "\]]>
</stack:file>
<stack:file stack:name="/etc/shop.conf" stack:owner="root:adm" stack:perms="640">
password = hunter2
url = db://shop:&cart.db_password;@db
</stack:file>
<stack:file stack:name="/etc/left-twice">first</stack:file>
<stack:file stack:name="/etc/left-twice" stack:mode="append">second</stack:file>
<stack:file stack:name="/etc/left-mode" stack:perms="u+x">x</stack:file>
<stack:file stack:name="/etc/apt/sources.list.d/left-lint.list">deb http://mirror stable main</stack:file>
if [ -d /left-branch ]; then
systemctl enable left-branch
<stack:file stack:name="/etc/left-branch">x</stack:file>
fi # left-branch
echo left-user:hunter2 | chpasswd
systemctl disable postfix.service
</stack:script>
<stack:script stack:cond="int(cart.shelf) > 1"><stack:file stack:name="/etc/left-call"/></stack:script>
<stack:native stack:lang="left-kickstart">rootpw hunter2</stack:native>
</stack:stack>
