# A web server that reads two files at its start and on SIGHUP, and exits if one of them is fatal.
use IO::Socket::INET;

sub load {
    open my $log, ">>", "/run/app.loads" or die;
    print $log "$_[0]\n";
    close $log;
    for my $name ("release", "settings") {
        open my $file, "<", "/srv/app/$name" or die "missing $name\n";
        next unless <$file> =~ /Fatal/;
        # Like a real daemon, exit only after `systemctl` has returned.
        select undef, undef, undef, 0.15;
        die "invalid $name\n";
    }
}

$SIG{PIPE} = "IGNORE";
$SIG{HUP} = sub { load "reload" };
load "start";
my $server = IO::Socket::INET->new(LocalAddr => "127.0.0.1:8002", Listen => 9, ReuseAddr => 1) or die;
while (1) {
    my $client = $server->accept or next;
    while (<$client>) { last if /^\s*$/ }
    print $client "HTTP/1.0 200 OK\r\n\r\npayload";
}
