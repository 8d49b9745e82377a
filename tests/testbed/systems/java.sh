# shellcheck shell=bash
# Installs the Java runtime and the libraries of ZooKeeper, which would otherwise take ten seconds on each host.

apt-get install --assume-yes --no-install-recommends openjdk-17-jre-headless libzookeeper-java
