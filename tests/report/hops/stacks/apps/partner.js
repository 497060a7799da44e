// A third party. It is slow once the file `slow` exists, and logs each call's end and duration, as nginx does.
const fs = require("node:fs");
const http = require("node:http");

const { env } = process;
http
  .createServer({ keepAliveTimeout: 75_000 }, (request, response) => {
    const begun = Date.now();
    const answer = () => {
      fs.appendFileSync("partner.log", `${Date.now() / 1000}|${(Date.now() - begun) / 1000}\n`);
      response.end("ok");
    };
    setTimeout(answer, fs.existsSync("slow") ? env.SLOW_S * 1000 : 5);
  })
  .listen(+env.PORT, env.HOST);
