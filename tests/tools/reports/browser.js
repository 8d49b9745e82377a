// Operates a page in Chromium, and saves SCENARIO.png next to it.
//
// usage: node browser.js SCENARIO.html MARKUP
const assert = require('node:assert/strict');
const { basename } = require('node:path');
const { pathToFileURL } = require('node:url');
const axe = require('axe-core');
const { launch } = require('./chromium');

const [file, markup] = process.argv.slice(2);
let page;
const texts = selector => page.locator(selector).allTextContents();
const expectCount = async (selector, count) => assert.equal(await page.locator(selector).count(), count, selector);
const expectTexts = async (selector, expected) => assert.deepEqual(await texts(selector), expected);
const INCLUDED = '.host:not(.excluded)';

const scenarios = {
  async large() {
    await expectCount('.host', 1000);
    await expectTexts('#states button', ['✓ up to date 4', '~ outdated 845', '≠ drifted 150', '! failed 1']);
    await expectCount('details', 100);
    await expectTexts('#entries h2', ['Failures', 'Restarts and reloads', 'Changes']);
    await page.click('#sections button:last-child');
    await expectCount('.change > summary:focus', 1);
    await page.click('#more');
    await expectCount('details', 156);
    await page.fill('#search', '= 77g');
    await expectTexts('.removed', ['-max_upload = 77G\n']);
    await expectCount(INCLUDED, 1);
    await page.fill('#search', 'web-99');
    await expectCount(INCLUDED, 8);
    await page.fill('#search', 'no such text');
    await expectTexts('#entries', ['No entry matches the filters.']);
    await page.click('#reset');
    await page.click('#tags .warning');
    await expectCount(INCLUDED, 150);
    await page.click('#tags .warning');
    await page.click('#states .failure');
    await expectCount(INCLUDED, 1);
    await expectCount('details', 4);
    await page.selectOption('#host', 'web-996');
    assert((await texts('.node text')).includes('file[/etc/shop/web-996.id]'));
    await expectCount('details', 2);
  },

  async markup() {
    assert.equal(await page.title(), 'Plan for shop');
    assert((await texts('summary code')).includes(`file[/etc/${markup}]`));
    assert((await texts('.added')).includes(`+${markup}\n`));
    await expectTexts('.removed', [`-${markup}\n`, '-```\n', '-@@ a\n', '-\\u{1b}[2J\\u{202e}\\u{d}\n']);
    await page.click('details:not([open]) summary');
    await page.waitForSelector('pre > :nth-child(40000)', { state: 'attached' });
    await page.selectOption('#host', 'db-1');
    assert((await texts('.node title')).some(title => title.startsWith(`file[/etc/${markup}]\n`)));
    await expectCount('img, script', 2);
  },

  async history() {
    assert.equal(await page.title(), 'History of shop');
    await expectTexts('#summary', ['Matching runs: 2']);
    await expectTexts('#states button', ['✓ succeeded 5', '! failed 1']);
    assert.deepEqual((await texts('summary code')).slice(0, 3), [markup, markup, 'apply']);
    await expectCount('img, script', 2);
    await page.fill('#search', markup);
    await expectCount(INCLUDED, 2);
    await page.selectOption('#host', 'web-1');
    await expectCount('details', 1);
    assert.match((await texts('pre'))[0], /restarted +service\[shop\]/);
    assert(await page.isHidden('#resources'));
    await page.click('#reset');
    await page.click('#tags .failure');
    await expectTexts('summary .aside', ['web-2']);
    await page.click('#reset');
  },

  async diff() {
    await expectTexts('.added', [`+${markup}\n`]);
    assert((await texts('#notes li, #entries code')).some(text => text.includes('orders, batch 3')));
    await page.selectOption('#host', 'db-1');
    assert((await texts('.node title')).some(title => title.startsWith(`file[/etc/${markup}]\n`)));
    await expectCount('img, script', 2);
  },

  async converged() {
    await expectTexts('#entries', ['Nothing to report.']);
    await expectCount('.node:not(.anchor)', 6);
  },

  async unreachable() {
    await expectCount('.host.missing', 6);
    await expectTexts('#entries h2', ['Problems']);
    await expectTexts('#summary', ['0 of 6 hosts would change, 6 could not be checked']);
  },

  async manual() {
    await page.focus('#states button:last-child');
    for (const key of ['Tab', 'ArrowRight', 'Enter', 'Tab']) await page.keyboard.press(key);
    await expectTexts('#graph-title', ['Resources of db-2']);
    await expectCount('#search:focus', 1);
    await page.click('[aria-label="web-17: drifted"]');
    await page.uncheck('#whole');
    await expectCount('.node:not(.anchor)', 5);
    await page.check('#whole');
    await expectCount('.edge.trigger', 3);
    await page.click('.node.refresh');
    await expectTexts('summary code', ['service[shop]']);
    await page.click('.node.refresh');
    await expectTexts('.added', ['+release = 42\n', '+max_upload = 10M\n']);
    await page.click('h1');
  },
};

async function checkAccessibility() {
  await page.evaluate(axe.source);
  for (const [colorScheme, width] of [['light', 1100], ['dark', 360]]) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 800 });
    const { violations } = await page.evaluate('axe.run({ preload: false, resultTypes: ["violations"] })');
    assert.deepEqual(violations.map(({ id, nodes }) => [id, nodes[0].html, nodes[0].failureSummary]), []);
    assert(await page.evaluate('document.documentElement.scrollWidth <= innerWidth'), 'the page scrolls sideways');
  }
}

async function main() {
  const browser = await launch();
  try {
    page = await browser.newPage({ viewport: { width: 1100, height: 800 }, offline: true });
    page.setDefaultTimeout(120_000);
    const [url, requests, errors] = [pathToFileURL(file).href, [], []];
    page.on('request', request => requests.push(request.url()));
    page.on('pageerror', error => errors.push(error.stack));
    page.on('console', message => errors.push(message.text()));
    await page.goto(url);
    assert.deepEqual(errors, []);
    await expectCount('details[open]:not(:has(pre))', 0);
    assert.match((await texts('#stamp'))[0], /^As of .*, commit /);
    await scenarios[basename(file, '.html')]();
    assert.deepEqual({ requests, errors }, { requests: [url], errors: [] });
    await page.screenshot({ path: file.replace(/html$/, 'png'), fullPage: true });
    await checkAccessibility();
  } finally {
    await browser.close();
  }
}

main();
