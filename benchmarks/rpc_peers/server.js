// JSON-RPC and the dialect "call" on Node's ws. GET / gives its counts; GET /publish pushes one message to every subscriber.
const { WebSocketServer } = require("ws");

let calls = 0;
const subscribers = new Set();
const methods = {
  "cart.total": ({ cart, lines }) => ({ cart, total: lines.reduce((sum, line) => sum + line.cents * line.count, 0), at: Date.now() }),
  "user.get": ([id]) => ({ id, name: `Zoë ${id}`, tags: ["new", "gold", "staff"].slice(id % 4), bio: "lorem ".repeat(id % 50) }),
  "item.search": ({ text, limit }) => Array.from({ length: limit }, (_, rank) => ({ rank, title: `${text} ${rank}`, score: Math.random() })),
  subscribe: (_, socket) => Boolean(subscribers.add(socket)),
};

const server = require("http").createServer((request, response) => {
  if (request.url === "/publish") {
    const message = JSON.stringify({ jsonrpc: "2.0", method: "price", params: { cents: calls, at: Date.now() } });
    for (const socket of subscribers) socket.send(message);
  }
  response.end(JSON.stringify({ calls, subscribers: subscribers.size }));
});
new WebSocketServer({ server }).on("connection", (socket) => {
  socket.on("error", () => {}).on("close", () => subscribers.delete(socket));
  socket.on("message", (data) => {
    const { jsonrpc, id, method, params } = JSON.parse(data);
    calls++;
    const result = methods[method](params, socket);
    socket.send(JSON.stringify(jsonrpc ? { jsonrpc, id, result } : { id, result, error: null }));
  });
});
server.listen({ port: Number(process.argv[2]), host: "127.0.0.1", backlog: 4096 });
