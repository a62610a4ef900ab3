import { page } from './browser.js';

export const open = async url => page.goto(`${await url}#network`);
export const column = n => page.locator(`#members td:nth-child(${n})`).allTextContents();
export const press = name => page.getByRole('button', { name }).press('Enter');
/** How many elements of the graph match. */
export const drawn = selector => page.evaluate(`document.getElementById('map')._cyreg.cy.$('${selector}').length`);
export const zoom = () => page.evaluate(`document.getElementById('map')._cyreg.cy.zoom()`);
