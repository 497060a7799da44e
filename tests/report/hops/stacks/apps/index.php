<?php
// As usual in PHP, each request opens its own connections.
$db = new PDO(sprintf('pgsql:host=%s;port=%s;dbname=postgres', getenv('PGHOST'), getenv('PGPORT')), getenv('PGUSER'));
$db->query(sprintf('SELECT count(*), pg_sleep(%F) FROM stock', getenv('QUERY_S')));
$partner = curl_init(getenv('PARTNER'));
curl_setopt($partner, CURLOPT_RETURNTRANSFER, true);
if (curl_exec($partner) !== 'ok') {
    throw new RuntimeException('the partner failed: ' . curl_error($partner));
}
usleep((int) (getenv('WORK_S') * 1e6));
echo 'ok';
