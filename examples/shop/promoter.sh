# A minimal failover manager for compose.yml. It fails over once.
set -e
export PGUSER=postgres

while pg_isready --quiet --host db --timeout 2; do sleep 0.5; done
echo "db does not answer: promoting the replica"
psql --host replica -c "select pg_promote()"

# The old primary can be fenced only once it answers again. Until then, it serves its open connections.
until pg_isready --quiet --host db; do sleep 0.5; done
echo "db is back: making it read-only and disconnecting its clients"
psql --host db -c "alter system set default_transaction_read_only = on" -c "select pg_reload_conf()" \
    -c "select pg_terminate_backend(pid) from pg_stat_activity where backend_type = 'client backend' and pid <> pg_backend_pid()"

while sleep 3600; do :; done
