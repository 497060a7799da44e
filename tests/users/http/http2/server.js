// node server.js PORT LOG: an HTTP/2 server without TLS. It logs each request that it carries out or refuses,
// and finishes its requests after SIGTERM.
const fs = require("fs");
const http2 = require("http2");

const [port, log] = process.argv.slice(2);
const note = (what, ref) => fs.appendFileSync(log, JSON.stringify([what, ref ?? null]) + "\n");
const server = http2.createServer({ settings: { maxConcurrentStreams: 4 } });
const sessions = new Set();
let feeds = 0;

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
    } else if (url.pathname === "/events") {
      // Five events, 100 ms apart. Every third stream is reset in place of its last one.
      const isCut = ++feeds % 3 === 0;
      let sent = 0;
      stream.respond({ ":status": 200, "content-type": "text/event-stream" });
      const timer = setInterval(() => {
        if (++sent < 5) return stream.write(`data: ${sent}\n\n`);
        clearInterval(timer);
        note(isCut ? "cut" : "ended");
        if (isCut) stream.destroy(new Error("cut"));
        else stream.end(`data: ${sent}\n\n`);
      }, 100);
      stream.on("close", () => clearInterval(timer));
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
