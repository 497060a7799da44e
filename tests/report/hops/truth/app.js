// node app.js HOST PORT SLOTS [CERTIFICATE KEY]: works on so many calls at a time, and logs them as app.py does.
const fs = require("fs");
const [host, port, slots, certificate, key] = process.argv.slice(2);
const queue = [];
let free = Number(slots);

function work() {
  while (free && queue.length) {
    const [sent, response] = queue.shift();
    const begun = Date.now() / 1000;
    free--;
    setTimeout(() => {
      if (sent) fs.appendFileSync(process.env.CALLS_LOG, `${sent} ${begun} ${Date.now() / 1000}\n`);
      response.end("ok");
      free++;
      work();
    }, fs.existsSync(process.env.RELIEF) ? 0 : 1000 * process.env.WORK_S);
  }
}

function serve(request, response) {
  request.resume();
  queue.push([request.url.split("sent=")[1], response]);
  work();
}

const tls = certificate && { cert: fs.readFileSync(certificate), key: fs.readFileSync(key), minVersion: "TLSv1.3" };
const server = tls ? require("https").createServer(tls, serve) : require("http").createServer(serve);
server.keepAliveTimeout = 60000;
server.listen(Number(port), host);
