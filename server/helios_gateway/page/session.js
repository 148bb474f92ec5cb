// The login form, the session's tokens, and requests to the gateway.

import { $ } from "./dom.js";

const REFRESH = "helios-refresh-token";
const FORBIDDEN = "This account is not allowed to monitor this server's clusters.";
// Timeout for requests, connection attempts and silence. The gateway sends an overview every second.
export const TIMEOUT_MS = 10_000;

export let token = "";
let page = null;

// Fetch JSON. Throws an error that has `status` if the gateway rejects the request, and no `status` if it does not respond.
async function request(path, options) {
  const response = await fetch(path, { ...options, cache: "no-store", signal: AbortSignal.timeout(TIMEOUT_MS) });
  if (!response.ok) {
    const isJson = response.headers.get("Content-Type")?.startsWith("application/json");
    const reason = isJson ? (await response.json()).error : (await response.text()).trim();
    throw Object.assign(new Error(reason), { status: response.status });
  }
  return response.json();
}

function post(path, body, headers = {}) {
  return request(path, {
    method: "POST", body: JSON.stringify(body), headers: { "Content-Type": "application/json", ...headers },
  });
}

// Fetch JSON with the session's token, and renew that if necessary. If the session is over, ask for a login and throw.
export async function get(path) {
  const send = () => request(path, { headers: { Authorization: `Bearer ${token}` } });
  try {
    // Only refresh the token if the gateway responds: a frozen gateway would consume the refresh token when it wakes
    // up, and the next attempt would end the session.
    return await send().catch(async (error) => {
      if (error.status === 401 && token && (await renew())) return send();
      throw error;
    });
  } catch (error) {
    if (token && error.status === 403) askForLogin(FORBIDDEN);
    if (token && error.status === 401) askForLogin("The session has ended. Log in again.");
    throw error;
  }
}

function accept(login) {
  token = login.token;
  // The refresh token is single-use, and is scoped to this tab.
  sessionStorage.setItem(REFRESH, login.refresh_token ?? "");
}

async function renew() {
  const refreshToken = sessionStorage.getItem(REFRESH);
  if (!refreshToken) return false;
  try {
    const login = await post("api/auth/refresh", { refresh_token: refreshToken });
    // The user may have logged out meanwhile.
    if (sessionStorage.getItem(REFRESH) === refreshToken) accept(login);
    return true;
  } catch (error) {
    if (error.status === 401) sessionStorage.removeItem(REFRESH);
    else throw error;
    return false;
  }
}

function askForLogin(message = "") {
  token = "";
  page.close();
  $("login").hidden = false;
  $("login-error").textContent = message;
  $("login").elements.username.focus();
}

$("login").addEventListener("submit", async (event) => {
  event.preventDefault();
  const { username, password } = event.target.elements;
  try {
    accept(await post("api/auth/login", { username: username.value, password: password.value }));
    password.value = "";
    await openPage();
  } catch (error) {
    if (error.status === 403 && !token) return;
    askForLogin(error.status ? error.message : "The server is not responding. Try again.");
  }
});

$("logout").addEventListener("click", () => {
  post("api/auth/logout", {}, { Authorization: `Bearer ${token}` }).catch(() => {});
  sessionStorage.removeItem(REFRESH);
  askForLogin();
});

async function openPage() {
  await page.open();
  $("login").hidden = true;
}

// Continue this tab's session, or ask for a login. `open` shows the content, and `close` removes it.
export async function startSession({ open, close }) {
  page = { open, close };
  try {
    if (await renew()) await openPage();
    else askForLogin();
  } catch (error) {
    if (!error.status) askForLogin("The server is not responding. Reload the page.");
  }
}
