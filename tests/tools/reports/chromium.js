// Starts the Chromium on the PATH, without access to any network.
const { execSync } = require('node:child_process');
const { chromium } = require('playwright-core');

exports.launch = () =>
  chromium.launch({
    executablePath: execSync('command -v chromium', { encoding: 'utf8' }).trim(),
    args: ['--disable-gpu', '--disable-quic', '--disable-background-networking', '--disable-component-update', '--disable-sync', '--no-proxy-server', '--host-resolver-rules=MAP * ~NOTFOUND'],
  });
