// node server.js PORT LOG: an HTTP/2 server without TLS. It logs each request that it carries out or refuses,
// and finishes its requests after SIGTERM.
const fs = require("fs");
const http2 = require("http2");

const [port, log] = process.argv.slice(2);
const note = (what, ref) => fs.appendFileSync(log, JSON.stringify([what, ref ?? null]) + "\n");
const server = http2.createServer({ settings: { maxConcurrentStreams: 4 } });
const sessions = new Set();

server.on("session", (session) => {
  sessions.add(session);
  session.on("close", () => sessions.delete(session)).on("error", () => {});
});
server.on("stream", (stream, headers) => {
  const url = new URL(headers[":path"], "http://server");
  const ref = url.searchParams.get("ref");
  const answer = (body, status = 200) => {
    if (stream.destroyed) return;
    stream.respond({ ":status": status, "x-request-id": headers["x-request-id"] ?? "" });
    stream.end(body);
  };
  let size = 0;
  stream.on("error", () => {});
  stream.on("data", (data) => (size += data.length));
  stream.on("end", () => {
    if (url.pathname === "/refuse") {
      note("refused", ref);
      stream.close(http2.constants.NGHTTP2_REFUSED_STREAM);
    } else if (url.pathname === "/reset") {
      note("stored", ref);
      stream.close(http2.constants.NGHTTP2_INTERNAL_ERROR);
    } else if (url.pathname === "/store") {
      note("stored", ref);
      setTimeout(() => answer(ref, 201), 20);
    } else if (url.pathname === "/stored") {
      const rows = fs.readFileSync(log, "utf8").trim().split("\n").filter(Boolean).map(JSON.parse);
      answer(JSON.stringify(rows.filter(([what]) => what === "stored").map(([, one]) => one)));
    } else if (url.pathname === "/large") {
      answer(Buffer.alloc(9_000_000, "a"));
    } else {
      answer(String(size));
    }
  });
});
process.on("SIGTERM", () => {
  server.close(() => process.exit(0));
  sessions.forEach((session) => session.close());
});
server.listen(Number(port), "127.0.0.1");
