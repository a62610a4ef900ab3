-- Each row of outbox is one event. The relay emits a row once its due_at has passed. A row is dead when all its attempts have
-- failed. Rows that share a key are emitted one at a time: the triggers keep due_at at NULL until the earlier ones are deleted or dead.

-- In the database of "orders"
CREATE TABLE orders (id int PRIMARY KEY);
CREATE TABLE outbox (
  id uuid PRIMARY KEY DEFAULT gen_random_uuid(),
  position bigint GENERATED ALWAYS AS IDENTITY,
  key text,
  pattern text NOT NULL,
  data jsonb NOT NULL,
  due_at timestamptz DEFAULT now(), -- NULL while the row waits for an earlier row with the same key
  attempts int NOT NULL DEFAULT 0,
  last_error text,
  is_dead boolean NOT NULL DEFAULT false
);
CREATE INDEX ON outbox (pattern, due_at) WHERE due_at IS NOT NULL AND NOT is_dead;
CREATE INDEX ON outbox (key, position) WHERE key IS NOT NULL AND NOT is_dead;

-- Lists the patterns that have pending rows. Unlike SELECT DISTINCT, this reads only one index entry per pattern.
CREATE RECURSIVE VIEW outbox_patterns (name) AS
  SELECT min(pattern) FROM outbox WHERE due_at IS NOT NULL AND NOT is_dead
  UNION ALL
  SELECT (SELECT min(pattern) FROM outbox WHERE pattern > name AND due_at IS NOT NULL AND NOT is_dead)
  FROM outbox_patterns WHERE name IS NOT NULL;

-- If an earlier row has the same key, clear the new row's due_at, so that the relay's polls do not read it.
CREATE FUNCTION outbox_block() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
  -- Lock the earlier row until this transaction commits. If it were deleted sooner, outbox_unblock() would miss the new row.
  PERFORM FROM outbox WHERE key = NEW.key AND position < NEW.position AND NOT is_dead ORDER BY position DESC LIMIT 1 FOR SHARE;
  IF FOUND THEN NEW.due_at = NULL; END IF;
  RETURN NEW;
END $$;
CREATE TRIGGER block BEFORE INSERT OR UPDATE OF is_dead ON outbox FOR EACH ROW
  WHEN (NEW.key IS NOT NULL AND NOT NEW.is_dead) EXECUTE FUNCTION outbox_block();

-- When a row is deleted or marked as dead, make the next row with the same key due.
CREATE FUNCTION outbox_unblock() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
  UPDATE outbox SET due_at = now() WHERE due_at IS NULL AND id = (
    SELECT id FROM outbox WHERE key = OLD.key AND position > OLD.position AND NOT is_dead ORDER BY position LIMIT 1 FOR UPDATE);
  RETURN NULL;
END $$;
CREATE TRIGGER deleted AFTER DELETE ON outbox FOR EACH ROW
  WHEN (OLD.due_at IS NOT NULL AND NOT OLD.is_dead) EXECUTE FUNCTION outbox_unblock();
CREATE TRIGGER died AFTER UPDATE OF is_dead ON outbox FOR EACH ROW
  WHEN (OLD.due_at IS NOT NULL AND NEW.is_dead AND NOT OLD.is_dead) EXECUTE FUNCTION outbox_unblock();

-- In the database of "billing"
CREATE TABLE inbox (id uuid PRIMARY KEY, handled_at timestamptz NOT NULL DEFAULT now());
CREATE TABLE payments (order_id int NOT NULL);
