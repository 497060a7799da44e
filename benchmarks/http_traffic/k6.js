// The traffic of locustfile.py for k6. One check a request, since k6 records a sample for each check.
import http from "k6/http";
import { check, sleep } from "k6";
import { Trend } from "k6/metrics";

const host = __ENV.TRAFFIC_HOST;
const users = Number(__ENV.TRAFFIC_USERS);
const rate = Number(__ENV.TRAFFIC_RATE);
const think = Number(__ENV.TRAFFIC_THINK_S);
const duration = `${__ENV.TRAFFIC_LIMIT_S}s`;
const steps = Number(__ENV.TRAFFIC_VISIT_REQUESTS);
const steady = __ENV.TRAFFIC_TIMED === "True" ? new Trend("steady") : null;

export const options = {
  summaryTrendStats: ["med", "p(99)"],
  insecureSkipTLSVerify: __ENV.TRAFFIC_VERIFIED !== "True",
  noCookiesReset: !steps,
  noVUConnectionReuse: steps > 0,
  discardResponseBodies: __ENV.TRAFFIC_TASK === "identical",
  scenarios: {
    traffic: rate
      ? { executor: "constant-arrival-rate", rate, preAllocatedVUs: users, duration }
      : { executor: "constant-vus", vus: users, duration },
  },
};

const token = `Bearer ${String(__VU).padStart(120, "a")}`;
const draw = () => Math.floor(Math.random() * 2 ** 30);
let cookie = "";

const task = {
  get() {
    const number = draw();
    const response = http.get(`${host}/api/items/${number}?page=${number % 97}`, {
      headers: { Authorization: token },
      tags: { name: "/api/items/:id" },
    });
    check(response, { item: response.status === 200 && response.json().id === number });
    if (steady && response.headers["X-Measuring"] === "yes") steady.add(response.timings.duration);
  },
  post() {
    const number = draw();
    const key = `order-${number}`;
    const order = { cart: number, lines: [{ sku: number % 9973, quantity: 2 }], note: "x".repeat(number % 200) };
    const response = http.post(`${host}/api/carts/${number}`, JSON.stringify(order), {
      headers: {
        Authorization: token,
        "Idempotency-Key": key,
        "Accept-Encoding": "gzip",
        "Content-Type": "application/json",
      },
      tags: { name: "/api/carts/:id" },
    });
    const cart = response.status === 200 ? response.json() : {};
    check(response, { cart: cart.id === number && cart.key === key && cart.session === cookie });
    cookie = cart.trace;
  },
  download() {
    const number = draw();
    const response = http.get(`${host}/api/exports/${number}`, {
      headers: { Authorization: token },
      tags: { name: "/api/exports/:id" },
      responseType: "binary",
    });
    const end = response.status === 200 ? String.fromCharCode(...new Uint8Array(response.body, 100000)) : "";
    check(response, { export: end === String(number) });
  },
  large() {
    const number = draw();
    const response = http.get(`${host}/api/files/${number}`, {
      headers: { Authorization: token },
      tags: { name: "/api/files/:id" },
      responseType: "binary",
    });
    const start = 995000 + (number % 10) * 1000;
    const end = response.status === 200 ? String.fromCharCode(...new Uint8Array(response.body, start)) : "";
    check(response, { file: end === String(number % 10) });
  },
  redirect() {
    const number = draw();
    const response = http.get(`${host}/api/links/${number}`, {
      headers: { Authorization: token },
      tags: { name: "/api/links/:id" },
    });
    check(response, { item: response.status === 200 && response.json().id === number });
  },
  visit() {
    cookie = "";
    for (let step = 1; step <= steps; step++) {
      const number = draw();
      const response = http.get(`${host}/api/visits/${step}?id=${number}`, { tags: { name: `step ${step}` } });
      const page = response.status === 200 ? response.json() : {};
      check(response, { page: page.id === number && page.session === cookie });
      cookie = cookie || page.trace;
    }
  },
  identical() {
    http.get(`${host}/health`);
  },
}[__ENV.TRAFFIC_TASK];

export default function () {
  task();
  if (think) sleep(__ITER === 0 ? (1 + Math.random()) * think : think);
}

export function handleSummary({ metrics }) {
  const value = (metric, key) => (metrics[metric] ? metrics[metric].values[key] : 0);
  // A request whose task raised an exception has no check.
  const requests = __ENV.TRAFFIC_TASK === "identical" ? value("http_reqs", "count") : value("checks", "passes");
  const failures = value("checks", "fails") + value("http_req_failed", "passes");
  const dropped = value("dropped_iterations", "count");
  const times = { p50_ms: value("steady", "med"), p99_ms: value("steady", "p(99)") };
  return { "summary.json": JSON.stringify([{ num_requests: requests, num_failures: failures, dropped, ...times }]) };
}
