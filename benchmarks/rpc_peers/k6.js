// The calls and checks of locustfile.py.template. k6 times no WebSocket message by itself, hence the Trend.
import { check } from "k6";
import { Trend } from "k6/metrics";
import ws from "k6/ws";

export const options = { vus: Number(__ENV.USERS), duration: "600s" };

const calls = [
  (n) => {
    const lines = [{ sku: `s${n}`, cents: n, count: 2 }, { sku: "gift", cents: 150, count: 1 }];
    return ["cart.total", { cart: n, lines }, (result) => result.total === 2 * n + 150];
  },
  (n) => ["user.get", [n], (result) => result.id === n],
  (n) => ["item.search", { text: `lamp ${n}`, limit: n % 8 }, (result) => result.length === n % 8],
];
const times = calls.map((_, index) => new Trend(`call_${index}`, true));

export default function () {
  ws.connect(`ws://${__ENV.ADDRESS}`, (socket) => {
    let id = 0, index, isRight, sent;
    function send() {
      index = Math.floor(Math.random() * calls.length);
      const call = calls[index](Math.floor(Math.random() * 1048576));
      isRight = call[2];
      sent = Date.now();
      socket.send(JSON.stringify({ jsonrpc: "2.0", id: ++id, method: call[0], params: call[1] }));
    }
    const checks = { right: (reply) => reply.id === id && isRight(reply.result) };
    socket.on("open", send);
    socket.on("message", (text) => {
      times[index].add(Date.now() - sent);
      check(JSON.parse(text), checks);
      send();
    });
  });
}

export function handleSummary({ metrics }) {
  const { passes, fails } = metrics.checks.values;
  return { "summary.json": JSON.stringify([{ num_requests: passes + fails, num_failures: fails }]) };
}
