// Web status page for one of the gateway's clusters. Network data is always inserted as text, never as HTML.

const $ = (id) => document.getElementById(id);
const PATHS = {
  leader: "M8 1l2.2 4.6 5 .7-3.6 3.5.9 5L8 12.4 3.5 14.8l.9-5L.8 6.3l5-.7z",
  follower: "M8 4a4 4 0 100 8 4 4 0 000-8z",
  candidate: "M8 2l6.5 11.5h-13z",
  lost: "M3 4.4L4.4 3 8 6.6 11.6 3 13 4.4 9.4 8l3.6 3.6-1.4 1.4L8 9.4 4.4 13 3 11.6 6.6 8z",
};
const LOST = ["unreachable", "partitioned"];
const REFRESH = "helios-refresh-token";
const TIME = { day: "numeric", month: "short", hour: "2-digit", minute: "2-digit", second: "2-digit", hour12: false };
const FORBIDDEN = "This account is not allowed to monitor this server's clusters.";
// Idle timeout (the gateway sends an overview every second). Also applies to connection attempts and requests.
const TIMEOUT_MS = 10_000;

let token = "";
let socket = null;
let overview = null;
let failures = 0;
let retry = 0;
// Incremented on each disconnect, so that late responses for an abandoned connection are ignored.
let epoch = 0;
// Times of the last overview and the last socket activity. `Date` keeps advancing while the system is suspended.
let dataAt = 0;
let aliveAt = 0;
// Whether the advice is expanded, for each incident that the user has clicked on.
const expanded = new Map();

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

function listClusters() {
  return request("api/clusters", { headers: { Authorization: `Bearer ${token}` } });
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
  disconnect();
  token = "";
  overview = null;
  $("cluster").hidden = true;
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
    await start();
  } catch (error) {
    askForLogin(error.status ? error.message : "The server is not responding. Try again.");
  }
});

$("logout").addEventListener("click", () => {
  post("api/auth/logout", {}, { Authorization: `Bearer ${token}` }).catch(() => {});
  sessionStorage.removeItem(REFRESH);
  askForLogin();
});

// Cluster selection. The selected cluster is stored in the URL fragment, so that it can be linked to.

async function start() {
  let clusters;
  try {
    ({ clusters } = await listClusters());
  } catch (error) {
    if (error.status === 403) return askForLogin(FORBIDDEN);
    throw error;
  }
  $("clusters").replaceChildren(...clusters.map(({ name, path }) => new Option(name, path)));
  $("clusters").disabled = clusters.length < 2;
  $("login").hidden = true;
  $("cluster").hidden = false;
  choose();
}

function clusterInFragment() {
  try {
    return decodeURIComponent(location.hash.slice(1));
  } catch {
    return ""; // such as "#100%"
  }
}

function choose() {
  const wanted = clusterInFragment();
  const options = [...$("clusters").options];
  (options.find((option) => option.textContent === wanted) ?? options[0]).selected = true;
  // Clear the previous cluster's data, so that it does not appear under the new cluster's name.
  overview = null;
  expanded.clear();
  dataAt = Date.now();
  document.title = "Helios";
  $("cluster").className = "";
  for (const id of ["environment", "headline", "since", "detail", "problems", "members", "incidents"]) $(id).replaceChildren();
  $("no-incidents").hidden = true;
  $("connection").textContent = "Connecting…";
  connect();
}

addEventListener("hashchange", () => token && choose());
$("clusters").addEventListener("change", (event) => {
  location.hash = encodeURIComponent(event.target.selectedOptions[0].textContent);
});

// Connection handling

function disconnect() {
  clearTimeout(retry);
  epoch += 1;
  const closing = socket;
  socket = null;
  closing?.close();
}

function connect() {
  disconnect();
  const url = new URL(`${$("clusters").value.slice(1)}${$("clusters").value ? "/" : ""}ws/cluster`, document.baseURI);
  url.protocol = url.protocol.replace("http", "ws");
  // Send the token as a subprotocol: browsers cannot set WebSocket headers, and the URL may be logged.
  socket = new WebSocket(url, ["helios-overview", `bearer.${token}`]);
  aliveAt = Date.now();
  socket.onmessage = (event) => {
    // Messages delivered after the tab was suspended may be stale.
    checkSilence();
    if (event.target !== socket) return;
    const { type, data } = JSON.parse(event.data);
    if (type !== "overview" || !data) return;
    // The gateway omits the advice if it has not changed.
    const { advice = overview?.advice ?? [], ...rest } = data;
    const whole = { ...rest, advice };
    failures = 0;
    dataAt = aliveAt = Date.now();
    $("connection").textContent = "Live";
    // Re-rendering unchanged content would clear the user's text selection.
    if (withoutDurations(whole) === withoutDurations(overview)) showDurations(whole);
    else show(whole);
  };
  socket.onclose = (event) => event.target === socket && onLost();
}

// Detect a silent connection. The socket does not close if the gateway freezes or the network route is lost.
function checkSilence() {
  // The difference is negative if the clock was set back.
  if (socket && Math.abs(Date.now() - aliveAt) > TIMEOUT_MS) onLost();
}

function onLost() {
  disconnect();
  $("connection").textContent = "Reconnecting…";
  show({
    cluster: $("clusters").selectedOptions[0].textContent,
    environment: overview?.environment ?? "",
    health: "unknown",
    writes: "unknown",
    headline: "Unknown",
    detail: `No data from the server since ${new Date(dataAt).toLocaleString([], TIME)}. `
      + "Check that it is running and reachable.",
    age: "",
    members: (overview?.members ?? []).map(({ id }) => ({ id, role: "unknown", term: null })),
    incidents: overview?.incidents ?? [],
    advice: overview?.advice ?? [],
  });
  $("no-incidents").hidden = true;
  retry = setTimeout(reconnect, Math.min(30_000, 1000 * 2 ** failures) * (0.5 + Math.random() / 2));
  failures += 1;
}

async function reconnect() {
  const startEpoch = epoch;
  let next = connect;
  try {
    // A rejected WebSocket gives no reason, so check the token over REST. Only refresh it if the gateway responds:
    // a frozen gateway would consume the refresh token when it wakes up, and the next attempt would end the session.
    await listClusters().catch(async (error) => {
      if (error.status === 403) next = () => askForLogin(FORBIDDEN);
      else if (error.status !== 401 || startEpoch !== epoch) throw error;
      else if (!(await renew())) next = () => askForLogin("The session has ended. Log in again.");
    });
  } catch {
    next = onLost;
  }
  if (startEpoch === epoch) next();
}

// Rendering

function element(tag, text, className = "") {
  return Object.assign(document.createElement(tag), { textContent: text, className });
}

function symbol(name) {
  const svg = document.createElementNS("http://www.w3.org/2000/svg", "svg");
  const path = document.createElementNS("http://www.w3.org/2000/svg", "path");
  svg.setAttribute("viewBox", "0 0 16 16");
  svg.setAttribute("aria-hidden", "true");
  path.setAttribute("d", PATHS[name] ?? PATHS.follower);
  svg.append(path);
  return svg;
}

function member({ id, role, reachability, label: problem, term, lag }) {
  const isLost = LOST.includes(reachability);
  const item = element("li", "", isLost ? "lost" : role);
  const label = element("div", "");
  const state = isLost ? reachability : role;
  label.append(element("strong", id), " ", element("span", state[0].toUpperCase() + state.slice(1)));
  const details = [problem, term === null ? "" : `term ${term}`, lag ? `lag ${lag}` : ""].filter(Boolean);
  label.append(element("small", details.join(" · ")));
  item.append(symbol(isLost ? "lost" : role), label);
  return item;
}

function step({ what, why, command, link }) {
  const item = element("div", "", "step");
  item.append(element("span", what), " ", element("span", why, "why"));
  if (command) item.append(element("code", command));
  if (link) item.append(" ", Object.assign(element("a", "etcd's instructions"), { href: link, rel: "noreferrer" }));
  return item;
}

function incident({ id: key, since, is_open: isOpen, text }, steps = []) {
  const item = element("li", "", isOpen ? "open" : "");
  const time = element("time", new Date(since).toLocaleString([], TIME));
  time.dateTime = since;
  item.append(time, element("p", text), element("span", "", "lasted"));
  if (steps.length) {
    const advice = element("details", "");
    const summary = element("summary", "What to do");
    advice.open = expanded.get(key) ?? isOpen;
    summary.addEventListener("click", () => expanded.set(key, !advice.open));
    advice.append(summary, ...steps.map(step));
    item.append(advice);
  }
  return item;
}

function show(data) {
  overview = data;
  const { cluster, environment, health, headline, members, incidents, advice } = overview;
  document.title = `${headline} – ${cluster}`;
  $("cluster").className = health;
  $("environment").textContent = environment;
  $("headline").textContent = headline;
  $("members").replaceChildren(...members.map(member));
  $("incidents").replaceChildren(...incidents.map((one, at) => incident(one, advice[at])));
  $("no-incidents").hidden = incidents.length > 0 || overview.is_reading;
  showDurations(data);
}

function showDurations(data) {
  overview = data;
  const { health, detail, problems = "", age, incidents } = overview;
  if ($("detail").textContent !== detail) $("detail").textContent = detail;
  if ($("problems").textContent !== problems) $("problems").textContent = problems;
  $("since").textContent = age && health === "healthy" ? `for ${age}` : age;
  $("incidents").querySelectorAll(".lasted").forEach((span, at) => (span.textContent = incidents[at].lasted));
}

function withoutDurations(data) {
  return JSON.stringify(data, (key, value) => (["age", "lasted", "detail", "problems"].includes(key) ? undefined : value));
}

setInterval(checkSilence, 1000);
// Browsers throttle or suspend timers in hidden tabs.
document.addEventListener("visibilitychange", checkSilence);

try {
  if (await renew()) await start();
  else askForLogin();
} catch {
  askForLogin("The server is not responding. Reload the page.");
}
