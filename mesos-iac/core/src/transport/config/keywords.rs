//! The keywords of OpenSSH that have no effect on the built-in client.

use crate::words::glob::matches_glob_with;

/// The keywords of OpenSSH 10.1, with the obsolete ones and those that Debian, Red Hat and Apple add.
const WITHOUT_EFFECT: &str = "\
    addkeystoagent addressfamily afstokenpassing applemultipath batchmode bindaddress bindinterface \
    canonicalizefallbacklocal canonicalizemaxdots canonicalizepermittedcnames casignaturealgorithms \
    challengeresponseauthentication channeltimeout checkhostip cipher ciphers clearallforwardings compression \
    compressionlevel connectionattempts connecttimeout controlmaster controlpath controlpersist dsaauthentication \
    dynamicforward enableescapecommandline enablesshkeysign escapechar exitonforwardfailure fallbacktorsh \
    fingerprinthash forkafterauthentication forwardagent forwardx11 forwardx11timeout forwardx11trusted gatewayports \
    globalknownhostsfile globalknownhostsfile2 gssapiauthentication gssapiclientidentity gssapidelegatecredentials \
    gssapikexalgorithms gssapikeyexchange gssapirenewalforcesrekey gssapiserveridentity gssapitrustdns \
    hashknownhosts hostbasedacceptedalgorithms hostbasedauthentication hostbasedkeytypes hostkeyalgorithms \
    identityfile2 ipqos kbdinteractiveauthentication kbdinteractivedevices keepalive kerberosauthentication \
    kerberostgtpassing kexalgorithms knownhostscommand localcommand localforward loglevel logverbose macs \
    nohostauthenticationforlocalhost nohostauthenticationforproxycommand numberofpasswordprompts \
    obscurekeystroketiming passwordauthentication permitlocalcommand permitremoteopen pkcs11provider \
    preferredauthentications protocol protocolkeepalives proxyusefdpass pubkeyacceptedalgorithms \
    pubkeyacceptedkeytypes pubkeyauthentication refuseconnection rekeylimit remotecommand remoteforward requesttty \
    requiredrsasize revokedhostkeys rhostsauthentication rhostsrsaauthentication rsaauthentication rsaminsize \
    securitykeyprovider sendenv serveralivecountmax serveraliveinterval sessiontype setenv setuptimeout \
    skeyauthentication smartcarddevice stdinnull streamlocalbindmask streamlocalbindunlink stricthostkeychecking \
    syslogfacility tag tcpkeepalive tisauthentication tunnel tunneldevice updatehostkeys useblacklistedkeys \
    usekeychain useprivilegedport userknownhostsfile2 useroaming usersh verifyhostkeydns versionaddendum \
    visualhostkey warnweakcrypto xauthlocation";

/// Returns whether OpenSSH knows a keyword, or skips it because it matches a pattern of `IgnoreUnknown`.
pub(super) fn is_without_effect(word: &str, ignored: &[String]) -> bool {
    WITHOUT_EFFECT.split(' ').any(|known| known.eq_ignore_ascii_case(word))
        || ignored
            .iter()
            .any(|pattern| matches_glob_with(pattern.as_bytes(), word.as_bytes(), u8::eq_ignore_ascii_case))
}
