#!/usr/bin/perl
# A fake k3s server and agent. The server creates a random token. When an agent sends this token, the server appends the
# agent's address to /run/fake-k3s-nodes.
use strict;
use IO::Socket::INET;

my ($mode, undef, $config) = @ARGV;
if ($mode eq 'agent') {
    my ($address, $token) = `cat $config` =~ m{^server: https://(\S+)\ntoken: (\S+)$} or die "invalid $config\n";
    my $server = IO::Socket::INET->new($address) or die "cannot connect: $!\n";
    print $server "$token\n";
    sleep;
}
my $server = IO::Socket::INET->new(LocalPort => 6443, Listen => 9, ReuseAddr => 1) or die "cannot listen: $!\n";
my $directory = '/var/lib/rancher/k3s/server';
# Wait, so that the token appears only after the service has started.
sleep 1;
system "mkdir -p $directory && cd $directory && cat /proc/sys/kernel/random/uuid >new && mv new node-token";
while (my $agent = $server->accept) {
    next if <$agent> ne `cat $directory/node-token`;
    open my $nodes, '>>', '/run/fake-k3s-nodes' or die "cannot list the agent: $!\n";
    print $nodes $agent->peerhost, "\n";
}
