<?xml version="1.0" standalone="no"?>
<kickstart>
<description>One Mesos master with ZooKeeper and Marathon, and its slaves.</description>

<package>mesos</package>
<package cond="is_mesos_master">zookeeper-server</package>
<package cond="is_mesos_master">marathon</package>

<post>
<file name="/etc/mesos/zk">
zk://&zookeeper_ip;:2181/mesos
</file>
</post>

<post cond="is_mesos_slave">
<file name="/etc/mesos-slave/ip">&hostaddr;</file>
mv /etc/init/mesos-master.conf /etc/init/mesos-master.off
</post>

<post cond="is_mesos_master">
<file name="/etc/mesos-master/cluster">&mesos_cluster_name;</file>
<file name="/etc/mesos-master/ip">&hostaddr;</file>
mv /etc/init/mesos-slave.conf /etc/init/mesos-slave.off
chkconfig zookeeper-server on
service zookeeper-server init
echo 1 &gt;/var/lib/zookeeper/myid
</post>
</kickstart>
