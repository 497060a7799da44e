// The calls of locustfile.py.template for k6, with one check a call.
import { check } from "k6";
import { b64encode } from "k6/encoding";
import grpc from "k6/net/grpc";

export const options = { vus: Number(__ENV.USERS), duration: "600s" };

const client = new grpc.Client();
client.load(["."], "etcd.proto");
const params = { timeout: "10s" };

export default function () {
  if (__ITER === 0) client.connect(__ENV.ADDRESS, { plaintext: true });
  const number = Math.floor(Math.random() * 2 ** 30);
  const key = b64encode(`user/${__VU}/${number % 1000}`);
  const value = b64encode(`${number},`.repeat(1 + (number % 40)));
  const put = client.invoke("etcdserverpb.KV/Put", { key, value }, params);
  check(put, { put: put.status === grpc.StatusOK && Number(put.message.header.revision) > 0 });
  const got = client.invoke("etcdserverpb.KV/Range", { key }, params);
  check(got, { got: got.status === grpc.StatusOK && got.message.kvs[0].value === value });
}

export function handleSummary(data) {
  const { passes, fails } = data.metrics.checks.values;
  return { "summary.json": JSON.stringify([{ num_requests: passes + fails, num_failures: fails }]) };
}
