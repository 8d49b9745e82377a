#!/usr/bin/perl
# An HTTP server for the examples. It answers each request with the release in its argument.
use strict;
use IO::Socket::INET;

my ($release) = @ARGV;
$release =~ /^[0-9.]+$/ or die "invalid release $release\n";
$SIG{CHLD} = $SIG{PIPE} = 'IGNORE';
my $server = IO::Socket::INET->new(LocalPort => 8080, Listen => 128, ReuseAddr => 1) or die "cannot listen: $!\n";
while (1) {
    my $client = $server->accept or next;
    my $head = do { local $/ = "\r\n\r\n"; <$client> };
    my ($length) = $head =~ /^content-length: *(\d+)/im;
    # An upload may be slow, so it gets its own process.
    next if $length && fork;
    read $client, my $body, $length;
    print $client "HTTP/1.0 200 OK\r\nContent-Length: ", length $release, "\r\n\r\n$release";
    exit if $length;
}
