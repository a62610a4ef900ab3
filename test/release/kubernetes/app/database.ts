export async function query(name: string, ...parameters: unknown[]): Promise<number> {
  const response = await fetch(`http://database/${name}/${parameters.join('/')}`);
  return Number(await response.text());
}
