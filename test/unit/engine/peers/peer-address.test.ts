import { beforeEach, describe, expect, it } from 'vitest';
import { PeerAddress } from '../../../../lib/engine/peers/peer-address.js';
import { endpointOf } from '../../../support/engine/engine-lab.js';

const [HERE, THERE, ELSEWHERE] = [1, 2, 3].map(endpointOf);
const random = bytes => bytes.fill(128);

let address;

beforeEach(() => {
  address = new PeerAddress(HERE);
});

describe('an address', () => {
  it('is an alias while it is listed and no packet has come from it', () => {
    const steps = [
      () => {},
      () => address.setListed(true),
      () => address.receivedFrom(THERE),
      () => address.receivedFrom(HERE),
      () => address.moveTo(THERE),
    ];
    expect(steps.map(step => (step(), address.isAlias))).toEqual([false, true, true, false, true]);
  });

  it('that was validated is followed by a pause of one to two seconds without challenges', () => {
    address.validate(THERE, address.challenge(THERE, random, 0), 100);
    expect([1_599, 1_600].map(now => address.challenge(HERE, random, now) !== undefined)).toEqual([false, true]);
  });

  it('is being validated for a second, or until that is cancelled', () => {
    address.challenge(THERE, random, 500);
    expect([address.isValidating(1_499), address.isValidating(1_500)]).toEqual([true, false]);
    address.cancelChallenge();
    expect(address.isValidating(500)).toBe(false);
  });

  it('is a former one once a handshake has found the peer away from it', () => {
    expect(address.isFormer(THERE)).toBe(false);
    address.foundAwayFrom(THERE);
    expect([THERE, HERE, undefined].map(each => address.isFormer(each))).toEqual([true, false, false]);
    expect(address.mayHaveMoved).toBe(true);
    address.listingUpdated();
    expect([address.mayHaveMoved, address.isFormer(THERE)]).toEqual([false, true]);
  });
});

describe('a move', () => {
  it.each([
    [THERE, true],
    [HERE, false],
  ])('from the listed address %j has to be announced, and makes that a former one: %s', (listed, isFormer) => {
    address.foundAwayFrom(ELSEWHERE);
    expect([address.movedFrom(listed, 7), address.movedUnder, address.listedAt]).toEqual([true, 7, undefined]);
    expect(address.isFormer(listed)).toBe(isFormer);
  });

  it('back to the address that other nodes still use needs no announcement', () => {
    address.foundAwayFrom(THERE);
    address.moveTo(THERE);
    expect([address.movedFrom(HERE, 7), address.movedUnder]).toEqual([false, -1]);
  });
});
