// Searches and reads the book in Chromium, and saves screenshots.
//
// usage: node browser.js BOOK SCREENSHOTS
const assert = require('node:assert/strict');
const { join } = require('node:path');
const { pathToFileURL } = require('node:url');
const { launch } = require('../reports/chromium');

const [book, screenshots] = process.argv.slice(2);
const root = pathToFileURL(join(book, '/')).href;
let page;

// Searches, with the pages that answer them. The first or second result must lead to one of these pages.
const SEARCHES = {
  'prune': ['guide/pruning'],
  'rotate a password': ['guide/rotating-secrets'],
  'canary': ['guide/rolling-updates', 'guide/rollouts'],
  'rollback': ['guide/on-call'],
  'locked out': ['guide/recovery'],
  'sudo password': ['guide/connections'],
  'restart a service': ['guide/definitions'],
  'create a user': ['kinds/accounts'],
  'cron': ['kinds/services'],
  'handler': ['start/from-ansible'],
  'exit code': ['reference/commands'],
  'dry run': ['reference/glossary'],
  'tick': ['reference/glossary'],
  'zk-wrong-port': ['reference/lints'],
};

const open = name => page.goto(`${root}${name}.html`);
const save = name => page.screenshot({ path: join(screenshots, `${name}.png`), animations: 'disabled' });
const pageOf = url => url.slice(root.length).replace(/\.html.*/, '');

// Types a search, and returns the page of each result.
async function search(words) {
  await page.fill('#mdbook-searchbar', '');
  await page.locator('#mdbook-searchbar').pressSequentially(words);
  await page.locator('#mdbook-searchresults-header', { hasText: `for '${words.replace(' a ', ' ')}'` }).waitFor();
  return (await page.$$eval('#mdbook-searchresults li > a', links => links.map(link => link.href))).map(pageOf);
}

async function checkSearches() {
  await open('index');
  await save('front');
  await page.click('#mdbook-search-toggle');
  const misses = [];
  for (const [words, expected] of Object.entries(SEARCHES)) {
    const found = await search(words);
    console.log(`${words}: ${found.slice(0, 3).join(', ')}`);
    if (!found.slice(0, 2).some(name => expected.includes(name))) misses.push(words);
    assert(!found.some(name => name.startsWith('files/')), `${words}: found a source file`);
  }
  assert.deepEqual(misses, []);

  const [first] = await search('rotate a password');
  await save('search');
  await page.click('#mdbook-searchresults li > a');
  await page.waitForURL(url => pageOf(url.href) === first);
  await page.locator('main mark').first().waitFor();
  assert(!(await page.locator('main mark').allTextContents()).includes('a'), 'each letter "a" is highlighted');
}

async function checkPages() {
  await open('guide/rolling-updates');
  await save('guide');
  await open('reference/commands');
  await save('tables');

  await open('start/examples');
  await page.click('main a:has(code:text-is("web_shop"))');
  await page.waitForURL(`${root}files/examples/web_shop.rs.html`);
  assert.match(await page.innerText('main'), /fn main\(\)/);
  await save('source');

  await open('macros/builder');
  assert.match(await page.textContent('main'), /impl Converge for HdfsDir/);
  assert.doesNotMatch(await page.innerText('main'), /impl Converge for HdfsDir/, 'hidden lines are shown');
  assert.equal(await page.locator('.play-button').count(), 0);
  await save('macro');

  await open('macros/template');
  assert((await page.innerText('main')).includes('zk://{{ zookeeper_ip }}'));
}

async function checkPhone() {
  await page.setViewportSize({ width: 375, height: 740 });
  for (const name of ['index', 'kinds/files', 'reference/troubleshooting', 'reference/rolling-updates', 'guide/rolling-updates']) {
    await open(name);
    const overflow = await page.$eval('#mdbook-content', content => content.scrollWidth - content.clientWidth);
    assert.equal(overflow, 0, `${name} scrolls sideways`);
  }
  await save('phone');

  await open('reference/rolling-updates');
  await page.locator('main table').first().evaluate(table => table.scrollIntoView());
  await save('phone-table');
}

async function main() {
  const browser = await launch();
  try {
    page = await browser.newPage({ viewport: { width: 1280, height: 900 }, offline: true });
    page.setDefaultTimeout(120_000);
    const problems = [];
    page.on('request', request => request.url().startsWith(root) || problems.push(`request for ${request.url()}`));
    page.on('response', response => response.ok() || problems.push(`missing ${response.url()}`));
    page.on('pageerror', error => problems.push(error.stack));
    await checkPages();
    await checkSearches();
    await checkPhone();
    assert.deepEqual(problems, []);
  } finally {
    await browser.close();
  }
}

main();
