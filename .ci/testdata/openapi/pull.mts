// Prints the reserve at some lengths, through types that openapi-typescript has generated.
// Usage: node pull.mjs SERVER EXAMPLE
import createClient from "openapi-fetch";
import type { components, paths } from "./schema.js";

declare const process: { argv: string[] };
const [server, example] = process.argv.slice(2);
const given = new URL(example, server).searchParams;
const powers: Partial<Record<components["schemas"]["TermName"], number>> = { BL: 1, BL2: 2, BL3: 3 };

const client = createClient<paths>({ baseUrl: server });
const { data, error } = await client.GET("/v1/formula", {
  params: { query: { ...Object.fromEntries(given), env: [] } },
});
if (!data) throw new Error(error.message);

const reserves: Record<number, number> = {};
for (const length of [256, 300, 384]) {
  const piece = data.coefficients.find(({ domain }) => domain.seq_len[0] <= length && length <= domain.seq_len[1]);
  if (!piece) throw new Error(`no piece holds length ${length}`);
  let sum = 0;
  for (const term of piece.terms) {
    sum += term.value * length ** (powers[term.name as keyof typeof powers] ?? 0);
  }
  reserves[length] = Math.ceil(sum);
}
console.log(JSON.stringify(reserves));
