DROP TABLE IF EXISTS account, note, product;
DROP ROLE IF EXISTS application;

CREATE TABLE account (id serial PRIMARY KEY, balance integer NOT NULL);
CREATE TABLE product (id serial PRIMARY KEY, name text NOT NULL, cost integer);
CREATE TABLE note (tenant text NOT NULL);
INSERT INTO note VALUES ('a'), ('b'), ('c');
ALTER TABLE note ENABLE ROW LEVEL SECURITY;
CREATE POLICY own_notes ON note USING (tenant = current_setting('app.tenant', true));

-- Row-level security does not apply to the owner.
CREATE ROLE application LOGIN;
GRANT ALL ON account, note, product, product_id_seq TO application;
