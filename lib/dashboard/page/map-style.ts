import type { StylesheetJson } from 'cytoscape';
import type { Density } from './layout.js';

/** Takes the colours from the page's current theme. */
export function mapStyle(density: Density): StylesheetJson {
  const isCompact = density !== 'ring';
  const css = getComputedStyle(document.body);
  const color = (name: string): string => css.getPropertyValue(`--${name}`).trim();
  const size = { ring: 30, grid: 18, dense: 13 }[density];
  const text = { color: color('text'), 'font-family': css.fontFamily, 'font-size': isCompact ? 11.5 : 13 };
  const plate = {
    'text-background-color': color('zone'),
    'text-background-opacity': 1,
    'text-background-padding': isCompact ? '0px' : '2px',
    'text-background-shape': 'roundrectangle',
  } as const;
  return [
    { selector: 'node', style: { ...text, 'text-wrap': 'wrap', 'line-height': 1.15 } },
    {
      selector: '.zone',
      style: {
        label: 'data(label)',
        shape: 'round-rectangle',
        padding: isCompact ? '8px' : '20px',
        'font-size': 13,
        'text-wrap': 'ellipsis',
        'text-max-width': '260px',
        color: color('muted'),
        'font-weight': 600,
        'text-margin-y': -6,
        'background-color': color('zone'),
        'border-color': color('border'),
        'z-compound-depth': 'bottom',
        events: 'no',
      },
    },
    {
      selector: '.member',
      style: {
        ...plate,
        label: 'data(label)',
        width: size,
        height: size,
        'text-valign': 'bottom',
        'text-margin-y': isCompact ? 5 : 7,
        'background-color': color('link'),
      },
    },
    { selector: '.above', style: { 'text-valign': 'top', 'text-margin-y': -7 } },
    { selector: '.below', style: { 'text-valign': 'bottom', 'text-margin-y': 6 } },
    { selector: '.up', style: { 'background-color': color('up') } },
    { selector: '.suspect', style: { 'background-color': color('suspect'), shape: 'triangle' } },
    { selector: '.down', style: { 'background-color': color('down'), shape: 'rectangle' } },
    { selector: '.visitor', style: { 'background-color': color('link'), shape: 'diamond' } },
    { selector: '.origin', style: { 'border-width': 3, 'border-color': color('accent') } },
    {
      selector: 'node.chosen',
      style: {
        'outline-width': isCompact ? 2 : 3,
        'outline-offset': isCompact ? 2 : 4,
        'outline-color': color('accent'),
        'z-index': 9,
      },
    },
    {
      selector: 'edge',
      style: {
        ...text,
        ...plate,
        'font-size': 11,
        width: 1,
        'curve-style': 'straight',
        'line-color': color('link'),
        'line-opacity': { ring: 0.6, grid: 0.25, dense: 0.08 }[density],
        events: 'no',
      },
    },
    {
      selector: 'edge.chosen',
      style: {
        label: isCompact ? '' : 'data(label)',
        width: 1.5,
        'line-color': color('muted'),
        'line-opacity': 1,
        'z-index': 3,
      },
    },
    {
      selector: '.lossy',
      style: { width: 2, 'line-style': 'dashed', 'line-color': color('suspect'), 'line-opacity': 1 },
    },
    {
      selector: '.probe',
      style: {
        width: isCompact ? 1.5 : 2.5,
        'line-color': color('accent'),
        'line-opacity': isCompact ? 0.22 : 1,
        'target-arrow-shape': 'triangle',
        'target-arrow-color': color('accent'),
        'z-index': 2,
      },
    },
    { selector: '.route', style: { width: 4, 'line-opacity': 1, 'z-index': 4 } },
  ];
}
