-- The requests of locustfile.py for wrk. It checks the status only: it has no JSON parser, gzip or cookie jar,
-- and a script cannot tell which request a response belongs to.
local token = "Bearer " .. string.rep("a", 120)
local tasks = {}

function tasks.get(number)
  return wrk.format("GET", "/api/items/" .. number .. "?page=" .. number % 97, { Authorization = token })
end

function tasks.post(number)
  local order = '{"cart":%d,"lines":[{"sku":%d,"quantity":2}],"note":"%s"}'
  return wrk.format("POST", "/api/carts/" .. number, {
    Authorization = token,
    ["Idempotency-Key"] = "order-" .. number,
    ["Accept-Encoding"] = "gzip",
    ["Content-Type"] = "application/json",
  }, order:format(number, number % 9973, string.rep("x", number % 200)))
end

function tasks.download(number)
  return wrk.format("GET", "/api/exports/" .. number, { Authorization = token })
end

function tasks.large(number)
  return wrk.format("GET", "/api/files/" .. number, { Authorization = token })
end

local task = tasks[os.getenv("TRAFFIC_TASK")]
if task then
  function request() return task(math.random(2 ^ 30)) end
else
  wrk.path = "/health" -- identical: without request(), wrk runs no Lua during the test
end

function done(summary)
  local errors = summary.errors
  local failures = errors.connect + errors.read + errors.write + errors.status + errors.timeout
  local file = io.open("summary.json", "w")
  file:write(string.format('[{"num_requests":%d,"num_failures":%d}]', summary.requests, failures))
  file:close()
end
