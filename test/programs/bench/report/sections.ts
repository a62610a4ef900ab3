import type { Section } from './section.js';
import { bareSection, jumboSection } from './sections/bare.js';
import { engineSection } from './sections/engine.js';
import { peersSection } from './sections/peers.js';
import { scaleSection } from './sections/scale.js';
import { transportsSection } from './sections/transports.js';
import { wireSection } from './sections/wire.js';
import { zonesSection } from './sections/zones.js';

/** All benches of the report, in its order: a new one is a line here. */
export const SECTIONS = [
  transportsSection,
  bareSection,
  jumboSection,
  zonesSection,
  wireSection,
  engineSection,
  scaleSection,
  peersSection,
] as unknown as readonly Section[];
