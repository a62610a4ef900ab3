import {
  GwyhClientProxy,
  GwyhNoHandlerError,
  type GwyhNode,
  GwyhOptionsError,
  type GwyhRecord,
  GwyhRecordBuilder,
} from '../../index.js';
import { nearestName } from '../../runtime/internal.js';
import type { GlobalFlags } from '../arguments.js';
import { CommandError, Exit } from '../exit.js';
import { type MissingHandler, searchHandler } from '../handler-search.js';
import { messageOf, print, printError, shortId, toJson } from '../output.js';
import { ASKING, BRIEF, join, visit } from '../visit.js';

interface MessageFlags extends GlobalFlags {
  readonly service?: string;
  readonly zones?: string;
  readonly key?: string;
  readonly header?: Record<string, string>;
}

interface EmitFlags extends MessageFlags {
  readonly requireHandler?: boolean;
}

interface SendFlags extends MessageFlags {
  readonly all?: boolean;
  readonly tag?: Record<string, string>;
  readonly member?: string;
}

/** Gives the commands Nest's own spelling of an object pattern. */
class Client extends GwyhClientProxy {
  nameOf(pattern: unknown): string {
    return String(this.normalizePattern(pattern as string));
  }
}

export function emit(pattern: unknown, data: unknown, flags: EmitFlags): Promise<number> {
  const record = toRecord(data, flags);
  return visit(flags, { ...BRIEF, closeTimeoutMs: Math.min(flags.timeout, 600_000) }, async node => {
    await join(node, flags);
    checkZones(node, record.zones);
    const client = new Client(node);
    if (flags.service !== undefined) {
      const service = client.forService(flags.service, { confirm: true, timeoutMs: flags.timeout });
      await service.emit(pattern, record).forEach(() => undefined);
      print(flags.json ? toJson({ emitted: pattern }) : `${toJson(flags.service)} has handled ${toJson(pattern)}.`);
      return Exit.ok;
    }
    const missing = await searchHandler(node, { kind: 'event', pattern: client.nameOf(pattern) }, record.zones);
    try {
      await client.emit(pattern, record).forEach(() => undefined);
    } catch (error) {
      // The client refuses a pattern that only a request handler has, and its remedy is for programs.
      if (!(error instanceof GwyhOptionsError) || error.option !== 'pattern' || missing === undefined) throw error;
      throw new CommandError(explainMissing(pattern, missing), Exit.failed);
    }
    // Closing waits for a member to confirm the event.
    await node.close();
    if (node.metrics().broadcastsUndelivered > 0) {
      throw new CommandError('No member confirmed the event. Run "nestjs-gwyh doctor".', Exit.failed);
    }
    if (node.metrics().groupEventsLost! > 0) {
      throw new CommandError('A queue group has not confirmed the event, and may not have run it.', Exit.failed);
    }
    if (missing !== undefined) {
      const message = explainMissing(pattern, missing);
      if (flags.requireHandler && missing.isCertain) throw new CommandError(message, Exit.failed);
      printError(`warning: ${message}`);
    }
    print(flags.json ? toJson({ emitted: pattern }) : `Emitted ${toJson(pattern)}.`);
    return Exit.ok;
  });
}

function explainMissing(pattern: unknown, { isCertain, hint }: MissingHandler): string {
  const problem = isCertain
    ? `No member handles ${toJson(pattern)}.`
    : `No handler of ${toJson(pattern)} is known, but not every member lists its own.`;
  return `${problem} ${hint ?? 'Run "nestjs-gwyh services" for the patterns.'}`;
}

export function send(pattern: unknown, data: unknown, flags: SendFlags): Promise<number> {
  const record = toRecord(data, flags);
  // This node has no events to hand over, and an interrupted request is not worth waiting for.
  return visit(flags, { ...ASKING, closeTimeoutMs: 0 }, async node => {
    await join(node, flags);
    const client = new Client(node, { requests: true });
    const explain = async (): Promise<string> => {
      const services = node.members().flatMap(({ service }) => service ?? []);
      if (flags.service !== undefined && !services.includes(flags.service)) {
        const nearest = nearestName(flags.service, services);
        return `There is no service ${toJson(flags.service)}. ${nearest ? `Did you mean ${toJson(nearest)}?` : 'Run "nestjs-gwyh services".'}`;
      }
      const missing = await searchHandler(node, { kind: 'request', pattern: client.nameOf(pattern) }, record.zones);
      if (missing === undefined)
        return `Other members do. Check ${flags.service ? '--service, ' : ''}--tag and --member.`;
      return missing.hint ?? 'Check the pattern, and that the application sets "requests: true".';
    };
    const options = {
      timeoutMs: flags.timeout,
      tags: flags.tag,
      service: flags.service,
      member: flags.member && findMember(node, flags.member),
    };
    if (!flags.all) {
      try {
        await client.send(pattern, record, options).forEach(value => print(toJson(value)));
      } catch (error) {
        if (error instanceof GwyhNoHandlerError)
          error.message = `No matching member serves ${toJson(pattern)}. ${await explain()}`;
        throw error;
      }
      return Exit.ok;
    }
    let results = 0;
    let hasFailed = false;
    await client.sendAll(pattern, record, options).forEach(result => {
      const { id, address, zone, service, host } = result.member;
      const text = 'error' in result ? `error: ${messageOf(result.error)}` : toJson(result.value);
      print(
        flags.json
          ? toJson({ ...result, member: { id, address, zone, service, host } })
          : `${shortId(id)}  ${address}  ${text}`,
      );
      results++;
      hasFailed ||= 'error' in result;
    });
    if (results > 0) return hasFailed ? Exit.failed : Exit.ok;
    throw new CommandError(`No matching member serves ${toJson(pattern)}. ${await explain()}`, Exit.failed);
  });
}

function toRecord(data: unknown, { zones, header, key }: MessageFlags): GwyhRecord {
  const builder = new GwyhRecordBuilder(data);
  if (zones !== undefined) builder.setZones(zones);
  if (header !== undefined) builder.setHeaders(header);
  if (key !== undefined) builder.setKey(key);
  return builder.build();
}

/** Any member confirms an event, even one that it only forwards. */
function checkZones(node: GwyhNode, zones: readonly string[] | undefined): void {
  if (zones === undefined || node.members().some(({ zone }) => zones.includes(zone))) return;
  const fix = 'Use a zone from "nestjs-gwyh members".';
  throw new CommandError(`No member is in ${toJson(zones)}, so nothing was emitted. ${fix}`, Exit.failed);
}

function findMember(node: GwyhNode, text: string): string {
  const found = node
    .members()
    .filter(({ id, address, host }) => id.startsWith(text) || address === text || host === text);
  if (found.length === 1) return found[0].id;
  const fix = 'Use an id, address or host from "nestjs-gwyh members".';
  throw new CommandError(`--member ${toJson(text)} matches ${found.length} members. ${fix}`, Exit.usage);
}
