// The view of one cluster: its health, members and incidents.

import { $, element, keyed, setText, update } from "./dom.js";

const PATHS = {
  leader: "M8 1l2.2 4.6 5 .7-3.6 3.5.9 5L8 12.4 3.5 14.8l.9-5L.8 6.3l5-.7z",
  follower: "M8 4a4 4 0 100 8 4 4 0 000-8z",
  candidate: "M8 2l6.5 11.5h-13z",
  lost: "M3 4.4L4.4 3 8 6.6 11.6 3 13 4.4 9.4 8l3.6 3.6-1.4 1.4L8 9.4 4.4 13 3 11.6 6.6 8z",
};
const END_UNKNOWN = "end unknown";
const LOST = ["unreachable", "partitioned"];
// A past incident's history starts collapsed if it is longer than this.
const FEW_EVENTS = 6;
// Times are in UTC, like those in the advice and its commands.
const CLOCK = { hour: "2-digit", minute: "2-digit", second: "2-digit", timeZone: "UTC", timeZoneName: "short" };
const TIME = new Intl.DateTimeFormat("en-GB", CLOCK);
const DAY_AND_TIME = new Intl.DateTimeFormat("en-GB", { day: "numeric", month: "short", ...CLOCK });

let overview = null;

// Remove the previous cluster's data, so that it does not appear under another name or after a logout.
export function clear() {
  overview = null;
  $("cluster").className = "";
  const texts = ["environment", "headline", "since", "detail", "alerts", "breaches", "warning", "problems"];
  for (const id of [...texts, "members", "incidents"]) $(id).replaceChildren();
  $("no-incidents").hidden = true;
  $("connection").textContent = "Connecting…";
}

export function showLive(data) {
  setText($("connection"), "Live");
  show(data);
}

export function showLost(dataAt) {
  $("connection").textContent = "Reconnecting…";
  show({
    environment: overview?.environment ?? "",
    health: "unknown",
    headline: "Unknown",
    detail: `No data from the server since ${DAY_AND_TIME.format(dataAt)}. `
      + "Check that it is running and reachable.",
    age: "",
    members: (overview?.members ?? []).map(({ id }) => ({ id, role: "unknown", term: null })),
    incidents: (overview?.incidents ?? []).map((one) => (one.is_open ? { ...one, lasted: END_UNKNOWN } : one)),
    advice: overview?.advice ?? [],
    histories: (overview?.histories ?? []).map((history) => history && withoutOngoing(history)),
  });
  $("no-incidents").hidden = true;
}

function withoutOngoing({ events, omitted }) {
  return { events: events.map((event) => (event.is_open ? { ...event, lasted: END_UNKNOWN } : event)), omitted };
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
  const item = keyed(id, element("li", "", isLost ? "lost" : role));
  const label = element("div", "");
  const state = isLost ? reachability : role;
  label.append(element("strong", id), " ", element("span", state[0].toUpperCase() + state.slice(1)));
  const details = [problem, term === null ? "" : `term ${term}`, lag ? `lag ${lag}` : ""].filter(Boolean);
  label.append(element("small", details.join(" · ")));
  item.append(symbol(isLost ? "lost" : role), label);
  return item;
}

function step({ what, why, command, link }) {
  const item = keyed(what, element("div", "", "step"));
  item.append(element("span", what), " ", element("span", why, "why"));
  if (command) item.append(element("code", command));
  if (link) item.append(" ", Object.assign(element("a", "etcd's instructions"), { href: link, rel: "noreferrer" }));
  return item;
}

function time(at, format) {
  return Object.assign(element("time", format.format(new Date(at))), { dateTime: at });
}

function section(title, isOpen, children) {
  const details = keyed(title, element("details", ""));
  details.open = isOpen;
  details.append(element("summary", title), ...children);
  return details;
}

function historyLines({ events, omitted }, incidentSince) {
  const isOneDay = events.every(({ since }) => since.slice(0, 10) === incidentSince.slice(0, 10));
  const lines = events.map(({ id, since, text, lasted }) => {
    const line = keyed(id, element("div", "", "event"));
    const description = element("div", "");
    description.append(element("span", text), " ", element("span", lasted, "why"));
    line.append(time(since, isOneDay ? TIME : DAY_AND_TIME), " ", description);
    return line;
  });
  if (!omitted) return lines;
  const count = omitted === 1 ? "1 older event is" : `${omitted} older events are`;
  return [element("div", `${count} not shown. The timeline in Helios Desktop lists all events.`, "why"), ...lines];
}

function incident({ id, since, is_open: isOpen, heading, lasted }, steps = [], history = null) {
  const item = keyed(id, element("li", "", isOpen ? "open" : ""));
  item.append(time(since, DAY_AND_TIME), element("p", heading), element("span", lasted, "lasted"));
  if (history) {
    item.append(section("What happened", isOpen || history.events.length <= FEW_EVENTS, historyLines(history, since)));
  }
  if (steps.length) item.append(section("What to do", isOpen, steps.map(step)));
  return item;
}

function show(data) {
  overview = data;
  const { environment, health, headline, detail, breaches = "", warning = "", problems = "", age } = overview;
  const { members, incidents, advice, histories } = overview;
  $("cluster").className = health;

  const since = age && health === "healthy" ? `for ${age}` : age;
  const alerts = overview.alerts?.length ? `Open alerts: ${overview.alerts.join(", ")}.` : "";
  const texts = { environment, headline, since, detail, alerts, breaches, warning, problems };
  for (const [id, text] of Object.entries(texts)) setText($(id), text);
  update($("members"), members.map(member));
  update($("incidents"), incidents.map((one, at) => incident(one, advice[at], histories[at])));
  $("no-incidents").hidden = incidents.length > 0 || overview.is_reading;
}
