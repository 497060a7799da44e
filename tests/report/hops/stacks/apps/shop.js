// A server with a pool of PostgreSQL connections. No request uses Redis, whose connections only send TCP keep-alives.
const http = require("node:http");
const { setTimeout: sleep } = require("node:timers/promises");
const Redis = require("ioredis");
const { Pool } = require("pg");

const { env } = process;
const pool = new Pool({ database: "postgres", max: +env.POOL, keepAlive: true, keepAliveInitialDelayMillis: 1000 });
const caches = Array.from({ length: 4 }, () => new Redis(env.REDIS, { keepAlive: 1000 }));
const agent = new http.Agent({ keepAlive: true });

const askPartner = () =>
  new Promise((resolve, reject) => {
    http.get(env.PARTNER, { agent }, (reply) => reply.resume().on("end", resolve)).on("error", reject);
  });

const server = http.createServer({ keepAliveTimeout: 75_000 }, async (request, response) => {
  for (const end = performance.now() + env.CPU_S * 1000; performance.now() < end; );
  await pool.query("SELECT count(*), pg_sleep($1) FROM stock", [+env.QUERY_S]);
  await askPartner();
  await sleep(1000 * (env.INSTANCE === env.SLOW_INSTANCE ? env.SLOW_S : env.WORK_S));
  response.end("ok");
});
Promise.all(caches.map((cache) => cache.ping())).then(() => server.listen(+env.PORT, env.HOST));
