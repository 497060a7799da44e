// One booking service on four RPC libraries: node seats.js LIBRARY PORT DIRECTORY [BUG]
//
// DIRECTORY/seats has the booked refs, and DIRECTORY/calls the method and outcome of each call.
// Bugs, which show after a restart:
//   loses    the last three bookings are gone
//   misses   the first three new bookings are never announced
//   repeats  a replay begins three bookings too early
const fs = require("fs");
const { EventEmitter, on } = require("events");

const [library, port, directory, bug] = process.argv.slice(2);
const address = { host: "127.0.0.1", port: Number(port) };
const TOKEN = "open-sesame";
const AFFECTED = 3;

const journal = `${directory}/seats`;
const seats = fs.existsSync(journal) ? fs.readFileSync(journal, "utf8").split("\n").slice(0, -1) : [];
if (bug === "loses") seats.splice(-AFFECTED);
const restored = seats.length;
const bookings = new EventEmitter().setMaxListeners(0);
const log = (line) => fs.appendFileSync(`${directory}/calls`, `${line}\n`);
let attempts = 0;

const methods = {
  login(session, token) {
    if (token !== TOKEN) throw { code: 401, message: "wrong token" };
    return (session.isLoggedIn = true);
  },
  add: (session, a, b) => a + b,
  "seats.list": () => seats,
  "seats.book"(session, ref) {
    if (++attempts % 5 === 0) throw { code: 409, message: "taken" };
    fs.appendFileSync(journal, `${ref}\n`);
    bookings.emit("booked", seats.push(ref) - 1);
    return true;
  },
  // Replays the bookings from this position, unless it is negative.
  "seats.watch"(session, from) {
    const announce = (index) => {
      const isMissed = bug === "misses" && restored && index >= restored && index < restored + AFFECTED;
      if (!isMissed) session.push(seats[index]);
    };
    if (bug === "repeats" && from > 0) from -= AFFECTED;
    for (let index = from; index >= 0 && index < seats.length; index++) announce(index);
    bookings.on("booked", announce);
    return true;
  },
};

function call(session, method, params) {
  try {
    if (method !== "login" && !session.isLoggedIn) throw { code: 401, message: "log in first" };
    const result = methods[method](session, ...(params ?? []));
    log(`${method} ok`);
    return result;
  } catch (error) {
    log(`${method} ${error.code}`);
    throw error;
  }
}

const libraries = {
  "rpc-websockets"() {
    const server = new (require("rpc-websockets").Server)(address);
    const sessions = {};
    // The library's events go to all subscribers, but a replay is for one.
    server.on("connection", (socket) => {
      sessions[socket._id] = { push: (ref) => socket.send(JSON.stringify({ notification: "booked", params: [ref] })) };
    });
    server.event("news");
    bookings.on("booked", (index) => server.emit("news", seats[index]));
    for (const method in methods) server.register(method, (params, id) => call(sessions[id], method, params));
    return server.wss;
  },

  "msgpack-rpc-lite"() {
    require("util").isError = Error.isError; // the library calls this function, which Node.js no longer has
    // Its handlers are not given the connection, so each connection gets a server object.
    const accept = (socket) => {
      const server = require("msgpack-rpc-lite").createServer();
      const session = { push: (ref) => socket.write(require("msgpack-lite").encode([2, "booked", [ref]])) };
      for (const method in methods) {
        server.on(method, (params, respond) => {
          try {
            respond(null, call(session, method, params));
          } catch (error) {
            respond(error, null);
          }
        });
      }
      server.emit("connection", socket.on("error", () => {}));
    };
    return require("net").createServer({ noDelay: true }, accept).listen(address);
  },

  "socket.io"() {
    const http = require("http").createServer();
    const io = require("socket.io")(http, { pingInterval: 100 });
    const recovering = require("socket.io")(http, { path: "/recovering", connectionStateRecovery: {} });
    const impatient = require("socket.io")(http, { path: "/impatient", pingInterval: 100, pingTimeout: 2400 });
    io.engine.on("connection", (engine) => engine.on("heartbeat", () => log("pong ok")));
    io.of("/admin").use((socket, next) => next(socket.handshake.auth.token === TOKEN ? undefined : Error("no entry")));
    for (const namespace of [io.of("/"), io.of("/admin"), recovering.of("/"), impatient.of("/")]) {
      namespace.on("connection", (socket) => {
        const session = { push: (ref) => socket.emit("booked", [ref]) };
        for (const method in methods) {
          socket.on(method, (...params) => {
            const acknowledge = params.pop();
            try {
              acknowledge(call(session, method, params));
            } catch (error) {
              acknowledge({ error });
            }
          });
        }
        socket.on("echo", (...params) => params.pop()(...params));
        socket.on("where", (acknowledge) => acknowledge(namespace.name));
        socket.on("ask", (question) => socket.emit("question", question, (...answer) => socket.emit("heard", answer)));
        socket.on("say", (...params) => socket.emit("said", ...params));
        socket.on("whisper", (event, text) => socket.volatile.emit(event, text));
        socket.on("stop pings", () => {
          socket.conn.sendPacket = () => {};
          socket.conn.resetPingTimeout = () => {};
        });
        socket.on("kick", () => socket.disconnect());
        socket.on("cut", () => {
          socket.on("disconnect", () => namespace.emit("meanwhile", 1));
          socket.conn.close();
        });
        socket.emit("welcome", namespace.name);
      });
    }
    return http.listen(address);
  },

  "graphql-ws"() {
    const { buildSchema, GraphQLError } = require("graphql");
    const schema = buildSchema(`
      type Query { add(a: Int!, b: Int!): Int, list: [String], fail(code: String): Int }
      type Mutation { login(token: String!): Boolean, book(ref: String!): Boolean }
      type Subscription { booked(from: Int!): String, count(to: Int!, fails: Boolean): Int }`);
    const fail = ({ code, message }) => new GraphQLError(message ?? "failed", { extensions: { code } });
    const resolver = (method) => (params, session) => {
      try {
        return call(session, method, Object.values(params));
      } catch (error) {
        throw fail(error);
      }
    };
    const subscription = {
      async *booked(params, session) {
        const queue = new EventEmitter();
        const refs = on(queue, "ref");
        resolver("seats.watch")(params, { ...session, push: (ref) => queue.emit("ref", ref) });
        for await (const [booked] of refs) yield { booked };
      },
      async *count({ to, fails }) {
        try {
          for (let count = 0; count < to; count++) {
            yield { count };
            await new Promise((resolve) => setTimeout(resolve, 5));
          }
          if (fails) throw Error("the source broke");
        } finally {
          log("count ended");
        }
      },
    };
    const query = { add: resolver("add"), list: resolver("seats.list"), fail };
    const roots = { query, mutation: { login: resolver("login"), book: resolver("seats.book") }, subscription };
    const onConnect = ({ connectionParams }) =>
      new Promise((resolve) => setTimeout(resolve, 10, connectionParams.token === TOKEN));
    const verifyClient = ({ req }) => req.headers.authorization !== "expired";
    const server = new (require("ws").WebSocketServer)({ ...address, verifyClient });
    require("graphql-ws/use/ws").useServer({ schema, roots, onConnect, context: ({ extra }) => extra }, server);
    return server;
  },
};

const server = libraries[library]();
server.on("listening", () => console.log(`listening ${server.address().port}`));
