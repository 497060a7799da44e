create table if not exists stock (item text primary key, units integer not null);
insert into stock values ('teapot', 1000000) on conflict do nothing;

create table if not exists orders (
    id bigint generated always as identity primary key,
    ref text not null,
    idempotency_key text unique
);

create table if not exists shipments (order_id bigint primary key references orders);

create table if not exists outbox (
    order_id bigint primary key references orders,
    send_at timestamptz not null default now()
);
