// The login form, the session's tokens, and requests to the gateway.

import { $ } from "./dom.js";

// Keys in `sessionStorage`, which is scoped to this tab and survives a reload.
const ACCESS = "helios-access-token";
const REFRESH = "helios-refresh-token";
const IN_USE = "helios-session-in-use";

const FORBIDDEN = "This account is not allowed to monitor this server's clusters.";
const LOGOUT_PENDING = "The server could not be reached, so the session has not ended there yet. "
  + "Keep this tab open to retry.";
const LOGOUT_RETRY_MS = 3000;
// Timeout for requests, connection attempts and silence. The gateway sends an overview every second.
export const TIMEOUT_MS = 10_000;

export let token = "";
let page = null;
// Aborted when the content is closed, so that a late response cannot bring it back or affect the next session.
let session = new AbortController();
let renewal = null;

// Fetch JSON. Throws an error with a message for the user. It has a `status` only if the gateway rejected the request.
async function request(path, options) {
  let response, reason;
  try {
    response = await fetch(path, { ...options, cache: "no-store", signal: AbortSignal.timeout(TIMEOUT_MS) });
    if (response.ok) return await response.json();
    reason = await readReason(response);
  } catch {
    throw new Error("The server is not responding. Check that it is running and reachable.");
  }

  if (reason) throw Object.assign(new Error(reason), { status: response.status });
  throw new Error(`The server is not responding: a proxy answered with HTTP ${response.status}. Try again later.`);
}

// The gateway's errors are plain text, or JSON for a login. Anything else is a proxy's error page.
async function readReason(response) {
  const type = response.headers.get("Content-Type") ?? "";
  if (type.startsWith("text/plain")) return (await response.text()).trim();
  if (type.startsWith("application/json")) return (await response.json()).error;
  return "";
}

function post(path, body) {
  return request(path, { method: "POST", body: JSON.stringify(body), headers: { "Content-Type": "application/json" } });
}

function bearer(credential) {
  return { Authorization: `Bearer ${credential}` };
}

// Fetch JSON with the session's token, and renew that if necessary. If the session is over, ask for a login and throw.
export async function get(path) {
  const { signal } = session;
  const firstToken = token;
  const send = () => {
    signal.throwIfAborted();
    return request(path, { headers: bearer(token) }).finally(() => signal.throwIfAborted());
  };

  try {
    // Only refresh the token if the gateway responds: a frozen gateway would consume the refresh token when it wakes
    // up, and the next attempt would end the session.
    return await send().catch(async (error) => {
      if (error.status !== 401) throw error;
      // A refresh token is single-use, so concurrent callers share one renewal.
      if (token === firstToken) await (renewal ??= renew(signal));
      return send();
    });
  } catch (error) {
    if (error.status === 403) logOut(FORBIDDEN);
    if (error.status === 401) logOut("The session has ended. Log in again.");
    throw error;
  }
}

async function renew(signal) {
  const body = { refresh_token: sessionStorage.getItem(REFRESH) ?? "" };
  const login = await post("api/auth/refresh", body).finally(() => {
    signal.throwIfAborted();
    renewal = null;
  });
  accept(login);
}

function accept(login) {
  token = login.token;
  sessionStorage.setItem(ACCESS, token);
  sessionStorage.setItem(REFRESH, login.refresh_token);
}

function forgetTokens() {
  sessionStorage.removeItem(ACCESS);
  sessionStorage.removeItem(REFRESH);
}

function logOut(message = "") {
  const refreshToken = sessionStorage.getItem(REFRESH);
  forgetTokens();
  askForLogin(message);
  if (refreshToken) revoke(refreshToken);
}

// End a session on the server, retrying until it answers. The refresh token outlives the access token.
async function revoke(refreshToken) {
  const message = $("login-error");
  try {
    await request("api/auth/logout", { method: "POST", headers: bearer(refreshToken), keepalive: true });
  } catch (error) {
    // With 401, the session has already ended.
    if (error.status !== 401) {
      message.textContent ||= LOGOUT_PENDING;
      setTimeout(() => revoke(refreshToken), LOGOUT_RETRY_MS);
      return;
    }
  }
  if (message.textContent === LOGOUT_PENDING) message.textContent = "";
}

function askForLogin(message = "") {
  token = "";
  renewal = null;
  session.abort();
  page.close();

  $("login").hidden = false;
  $("login-error").textContent = message;
  const { username, password } = $("login").elements;
  const field = username.value ? password : username;
  field.focus();
  field.select();
}

async function openPage() {
  session = new AbortController();
  const { signal } = session;
  $("login").reset();
  try {
    await page.open();
    if (!signal.aborted) $("login").hidden = true;
  } catch (error) {
    // The stored tokens are kept, so that a reload continues the session once the server is back.
    if (!signal.aborted) askForLogin(error.message);
  }
}

$("login").addEventListener("submit", async (event) => {
  event.preventDefault();
  const { username, password } = event.target.elements;
  const button = event.target.querySelector("button");
  button.disabled = true;
  $("login-error").textContent = "";
  try {
    accept(await post("api/auth/login", { username: username.value, password: password.value }));
    await openPage();
  } catch (error) {
    askForLogin(error.message);
  } finally {
    button.disabled = false;
  }
});

$("logout").addEventListener("click", () => logOut());

// A duplicated tab gets a copy of the storage, and the gateway would end the session if both tabs used the refresh
// token. A page marks the storage until it unloads, so a new page that finds the mark is a copy. The exception is a
// tab that the browser discarded to save memory, which gets no `pagehide`. Web Locks would require HTTPS.
function claimStorage() {
  if (sessionStorage.getItem(IN_USE) && !document.wasDiscarded) forgetTokens();
  const mark = () => sessionStorage.setItem(IN_USE, "true");
  mark();
  addEventListener("pageshow", mark);
  addEventListener("pagehide", () => sessionStorage.removeItem(IN_USE));
}

// Continue this tab's session, or ask for a login. `open` shows the content, and `close` removes it.
export async function startSession({ open, close }) {
  page = { open, close };
  claimStorage();
  token = sessionStorage.getItem(ACCESS) ?? "";
  if (token) await openPage();
  else askForLogin();
}
