# shellcheck shell=bash
# Installs the Java runtime and the libraries of ZooKeeper, to save ten seconds of installation on each host.

apt-get install --assume-yes --no-install-recommends openjdk-17-jre-headless libzookeeper-java
