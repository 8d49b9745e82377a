\set ON_ERROR_STOP on
\set password `cat /var/lib/postgresql/15/main/replicator.password`
SELECT 'CREATE ROLE replicator' WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = 'replicator') \gexec
ALTER ROLE replicator LOGIN REPLICATION PASSWORD :'password';
