import type { StylesheetJson } from 'cytoscape';

/** Takes the colours from the page's current theme. */
export function mapStyle(isCompact: boolean): StylesheetJson {
  const css = getComputedStyle(document.body);
  const color = (name: string): string => css.getPropertyValue(`--${name}`).trim();
  const size = isCompact ? 18 : 30;
  const text = { color: color('text'), 'font-family': css.fontFamily, 'font-size': isCompact ? 19 : 13 };
  const plate = {
    'text-background-color': color('zone'),
    'text-background-opacity': 1,
    'text-background-padding': '2px',
    'text-background-shape': 'roundrectangle',
  } as const;
  return [
    { selector: 'node', style: { ...text, 'text-wrap': 'ellipsis', 'text-max-width': '260px' } },
    {
      selector: '.zone',
      style: {
        label: 'data(label)',
        shape: 'round-rectangle',
        padding: '20px',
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
        label: isCompact ? '' : 'data(label)',
        width: size,
        height: size,
        'text-valign': 'bottom',
        'text-margin-y': 7,
        'background-color': color('link'),
      },
    },
    { selector: '.above', style: { 'text-valign': 'top', 'text-margin-y': -7 } },
    { selector: '.below', style: { 'text-valign': 'bottom', 'text-margin-y': 6 } },
    { selector: '.up', style: { 'background-color': color('up') } },
    { selector: '.suspect', style: { 'background-color': color('suspect'), shape: 'triangle' } },
    { selector: '.down', style: { 'background-color': color('down'), shape: 'rectangle' } },
    { selector: '.visitor', style: { 'background-color': color('link'), shape: 'diamond' } },
    { selector: '.named', style: { label: 'data(label)', 'z-index': 8 } },
    {
      selector: 'node.chosen',
      style: {
        label: 'data(label)',
        'outline-width': 3,
        'outline-offset': 4,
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
        'line-opacity': isCompact ? 0.16 : 0.6,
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
    { selector: '.route', style: { width: isCompact ? 6 : 4, 'line-opacity': 1, 'z-index': 4 } },
  ];
}
