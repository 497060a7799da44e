# One image for every role: servers, Raft nodes, Locust master and workers. The role is the command.
FROM python:3.15-slim

ENV PYTHONUNBUFFERED=1 PYTHONDONTWRITEBYTECODE=1 PIP_NO_CACHE_DIR=1 PIP_DISABLE_PIP_VERSION_CHECK=1
WORKDIR /app

# The locked dependencies first: this layer changes only with the lock.
COPY requirements-image.lock ./
RUN pip install --no-deps --only-binary :all: --require-hashes -r requirements-image.lock

COPY pyproject.toml setup.py README.md LICENSE ./
COPY servers servers
COPY users users
COPY locustfiles locustfiles
COPY swarmproof swarmproof
RUN pip install --no-deps --no-build-isolation -e . \
    && useradd --create-home --user-group --uid 10001 swarm \
    && mkdir -p /data/agents /data/raft /data/secret /app/runs \
    && chown -R swarm:swarm /data /app/runs
USER swarm
CMD ["swarmproof", "--help"]
