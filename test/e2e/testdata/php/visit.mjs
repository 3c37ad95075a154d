// Usage: node visit.mjs APPLICATION URL PASSWORD CHROMIUM
// Uses an application as its administrator would. It fails if any request to the site does.
import assert from 'node:assert/strict';
import { chromium } from 'playwright-core';

const [application, baseURL, password, executablePath] = process.argv.slice(2);
const host = new URL(baseURL).hostname;
const browser = await chromium.launch({
  executablePath,
  args: ['--no-proxy-server', `--host-resolver-rules=MAP ${host} 127.0.0.1, MAP * ~NOTFOUND`],
});
const page = await browser.newPage({ baseURL });
page.setDefaultTimeout(90_000);

const text = 'Edited in a browser';
const buffer = await page.screenshot();
const picture = { name: 'Picture.png', mimeType: 'image/png', buffer };

let responses = 0;
const failures = [];
page.on('response', (response) => {
  responses++;
  // A missing asset can also fall back to a page of the application.
  const isAsset = ['script', 'stylesheet', 'image', 'font'].includes(response.request().resourceType());
  const isPage = response.status() === 200 && response.headers()['content-type']?.startsWith('text/html');
  if (response.status() >= 400 || (isAsset && isPage)) {
    failures.push(`${response.status()} ${response.url()}`);
  }
});
page.on('requestfailed', (request) => {
  const { errorText } = request.failure();
  // Leaving a page aborts its requests.
  if (request.url().startsWith(baseURL) && errorText !== 'net::ERR_ABORTED') {
    failures.push(`${errorText} ${request.url()}`);
  }
});

async function submit(selector) {
  await Promise.all([page.waitForEvent('load'), page.click(selector)]);
}

async function wantPicture(selector) {
  await page.locator(selector).first().evaluate((image) => image.decode());
}

async function wordpress() {
  await page.goto('/wp-admin');
  await page.waitForSelector('#user_login:focus'); // a timer moves the focus there
  await page.fill('#user_login', 'admin');
  await page.fill('#user_pass', password);
  await submit('#wp-submit');

  await page.goto('/wp-admin/post.php?post=2&action=edit');
  await page.click('.edit-post-welcome-guide .components-modal__header button');
  await page.fill('.editor-post-title__input', text);
  await page.click('.editor-post-publish-button');
  await page.waitForSelector('.components-snackbar');
  await page.goto('/sample-page/');
  assert.match(await page.title(), new RegExp(text));

  await page.goto('/wp-admin/media-new.php');
  await page.setInputFiles('.moxie-shim input', picture);
  await wantPicture('#media-items img[src*="/wp-content/uploads/"]');
}

async function mediawiki() {
  await page.goto('/index.php/Special:UserLogin');
  await page.fill('#wpName1', 'admin');
  await page.fill('#wpPassword1', password);
  await submit('#wpLoginAttempt');

  await page.goto('/index.php/Special:Upload');
  await page.setInputFiles('#wpUploadFile', picture);
  await submit('[name=wpUpload]');
  await wantPicture('#file img');

  await page.goto('/index.php?title=Main_Page&action=edit');
  await page.fill('#wpTextbox1', `${text} [[File:Picture.png|thumb]]`);
  await submit('#wpSave');
  assert.match(await page.innerText('#mw-content-text'), new RegExp(text));
  await wantPicture('#mw-content-text img[src*="/images/thumb/"]');

  await page.goto('/index.php?title=File:Picture.png&action=delete');
  await submit('#mw-content-text button[type=submit]');
}

async function phpmyadmin() {
  await page.goto('/');
  await page.fill('#input_username', 'admin');
  await page.fill('#input_password', password);
  await submit('#input_go');
  await page.goto('/index.php?route=/sql&db=mysql&table=global_priv');
  assert.match(await page.innerText('.table_results'), /admin/);
  await page.goto('/doc/html/index.html');
}

// Signing in would need a mail server.
async function roundcube() {
  await page.goto('/');
  await page.waitForSelector('#rcmloginuser.form-control'); // a script adds the class
  await wantPicture('#logo');
}

try {
  await { wordpress, mediawiki, phpmyadmin, roundcube }[application]();
} catch (error) {
  console.log(page.url(), await page.innerText('body'));
  throw error;
} finally {
  console.log(`${responses} responses, ${failures.length} failed`, ...failures);
  await browser.close();
}
assert.deepEqual(failures, []);
