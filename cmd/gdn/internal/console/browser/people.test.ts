// A team's first day, in the console alone. Each step continues from the previous one.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { fleet, origin, step, until, visit } from "./fleet.js";
import { browser, faults, User } from "./user.js";

const [operator, tenant, colleague] = [await User.create(), await User.create(), await User.create()];
after(() => browser.close());

async function addAuthenticator({ page }: User) {
  const devtools = await page.context().newCDPSession(page);
  await devtools.send("WebAuthn.enable");
  await devtools.send("WebAuthn.addVirtualAuthenticator", {
    options: { protocol: "ctap2", transport: "internal", hasResidentKey: true, hasUserVerification: true, isUserVerified: true },
  });
}

async function redeem(user: User, link: string) {
  await user.page.goto(link);
  await user.click("Continue");
  await user.sees("You have no passkey yet");
}

async function addPasskey(user: User) {
  await user.fill({ Name: "Laptop" });
  await user.click("Add a passkey");
  await user.notified("The passkey is added");
}

async function addWorkspace(name: string, admin: string) {
  await operator.open("/workspaces");
  await operator.fill({ Name: name });
  await operator.click("Create workspace");
  await operator.field("Admins can publish").check();
  await operator.click("Save workspace");
  await operator.fill({ "Email address": admin });
  await operator.inspect("workspace-people");
  await operator.click("Add person");
}

async function publish(user: User) {
  await user.click("Publish…");
  await user.page.getByText("The nodes are checking").waitFor({ state: "detached" });
  await user.inspect("review-tenant");
  await user.click("Publish 1 zone");
  await user.sees("Live", "#state");
}

async function invite(admin: User, email: string) {
  await admin.open("/members");
  await admin.fill({ "Email address": email });
  await admin.field("Role").selectOption("editor");
  await admin.click("Save member");
  return admin.page.innerText(".secret");
}

step("an operator adds a tenant, who registers a passkey and signs in with it", async () => {
  await operator.open("/");
  await operator.fill({ "API token": fleet.tokens.operator });
  await operator.click("Sign in");
  await addWorkspace("Riverside", "ann@example.com");
  await operator.inspect("sign-in-link");

  await addAuthenticator(tenant);
  await redeem(tenant, await operator.page.innerText(".secret"));
  await tenant.inspect("account-new");
  await addPasskey(tenant);
  await tenant.click("Add a passkey");
  await tenant.sees("This device already has a passkey");
  await tenant.inspect("account");
  await tenant.click("Sign out");
  await tenant.inspect("sign-in-passkey");
  await tenant.click("Sign in with a passkey");
  await tenant.sees("No zones yet");
});

step("the tenant adds and proves a domain, and publishes a site", async () => {
  await tenant.click("Add site");
  await tenant.fill({ "Host name": "www.example.com", Origins: `http://${await origin()}` });
  await tenant.field("HTTPS only").uncheck();
  await tenant.field("Do not request a certificate").check();
  await tenant.click("Add site");
  await tenant.sees("has not shown that it owns", "#checks");
  await tenant.inspect("overview-unverified");
  assert.doesNotMatch(await tenant.page.innerText("main"), /gdn /);
  await tenant.click("Check the record");
  await tenant.sees("has no TXT record");

  await operator.open("/review");
  await operator.sees("The default selection leaves out 1 zone");
  await operator.inspect("review-preselected");

  const [name, text] = await tenant.page.locator(".copyable code").allInnerTexts();
  await fetch(`${fleet.provider}/${name}`, { method: "PUT", body: text });
  await tenant.click("Check the record");
  await tenant.notified("The zone is verified");
  await publish(tenant);
  assert.deepEqual(await visit("/"), [200]);
});

step("the tenant invites a colleague, and undoes the colleague's change", async () => {
  await addAuthenticator(colleague);
  await redeem(colleague, await invite(tenant, "bob@example.com"));
  await addPasskey(colleague);
  await colleague.open("/zones/example.com/dns?edit=new");
  await colleague.fill({ Name: "api", Content: "192.0.2.7" });
  await colleague.click("Save");
  await colleague.sees("An admin reviews and publishes");

  await tenant.open("/zones/example.com/dns");
  await publish(tenant);
  await tenant.click("Undo…");
  await tenant.click("Undo");
  await tenant.sees("Undo of example.com");
  await tenant.sees("Live", "#state");
  await colleague.open("/zones/example.com/dns");
  await colleague.sees("www", "table");
  assert.equal(await colleague.page.getByText("192.0.2.7").count(), 0);
  await colleague.click("Overview");
  await colleague.sees("Check again");
  await colleague.inspect("overview-published");
});

step("the colleague joins a second workspace, and switches between both", async () => {
  const code = await invite(await signInToNorthwind(), "bob@example.com");
  await colleague.click("Invitations");
  await colleague.fill({ "Invitation code": code });
  await colleague.inspect("invitation-code");
  await colleague.click("Accept");
  await colleague.sees("No zones yet");
  await colleague.page.locator("nav summary").click();
  await colleague.inspect("switch-workspace");
  await colleague.click("Riverside");
  await colleague.sees("example.com");

  await tenant.open("/members");
  await tenant.click("Sign-in link for bob@example.com");
  await tenant.sees("only an operator can create");
  await tenant.inspect("members-refused");
});

async function signInToNorthwind() {
  const admin = await User.create();
  await admin.open("/");
  await admin.fill({ "API token": fleet.tokens.admin });
  await admin.click("Sign in");
  return admin;
}

step("a new link recovers an account, and removal ends a session", async () => {
  await operator.open("/users/ann@example.com");
  await operator.click("Create a sign-in link");
  const phone = await User.create();
  await phone.page.goto(await operator.page.innerText(".secret"));
  await phone.inspect("link-recovery");
  await phone.click("Continue");
  await tenant.open("/zones");
  await tenant.click("Sign in with a passkey");
  await tenant.sees("this passkey was removed");

  await phone.open("/members");
  await phone.page.locator("tr", { hasText: "bob@" }).getByText("Remove").click();
  await phone.notified("The members are updated");
  await until(async () => (await colleague.open("/zones"))?.url().includes("/sign-in") === true);
  await colleague.click("Sign in with a passkey");
  await colleague.sees("Northwind", "nav");
});

test("no page has a browser error, an accessibility violation or clipped content", () => {
  assert.deepEqual(faults, []);
});
