// The view of one cluster: its health, members and incidents.

import { $, element } from "./dom.js";

const PATHS = {
  leader: "M8 1l2.2 4.6 5 .7-3.6 3.5.9 5L8 12.4 3.5 14.8l.9-5L.8 6.3l5-.7z",
  follower: "M8 4a4 4 0 100 8 4 4 0 000-8z",
  candidate: "M8 2l6.5 11.5h-13z",
  lost: "M3 4.4L4.4 3 8 6.6 11.6 3 13 4.4 9.4 8l3.6 3.6-1.4 1.4L8 9.4 4.4 13 3 11.6 6.6 8z",
};
const LOST = ["unreachable", "partitioned"];
const TIME = { day: "numeric", month: "short", hour: "2-digit", minute: "2-digit", second: "2-digit", hour12: false };

let overview = null;
// Whether the advice is expanded, for each incident that the user has clicked on.
const expanded = new Map();

// Remove the previous cluster's data, so that it does not appear under another name or after a logout.
export function clear() {
  overview = null;
  expanded.clear();
  document.title = "Helios";
  $("cluster").className = "";
  for (const id of ["environment", "headline", "since", "detail", "problems", "members", "incidents"]) $(id).replaceChildren();
  $("no-incidents").hidden = true;
  $("connection").textContent = "Connecting…";
}

export function showLive(data) {
  $("connection").textContent = "Live";
  // Re-rendering unchanged content would clear the user's text selection.
  if (withoutDurations(data) === withoutDurations(overview)) showDurations(data);
  else show(data);
}

export function showLost(cluster, dataAt) {
  $("connection").textContent = "Reconnecting…";
  show({
    cluster,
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
