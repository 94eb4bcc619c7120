// Multiplies the console's real replies to 1,000 streams and to 10,000 open shards with 5,000 parents.
{
  const realFetch = fetch;
  const edge = (i, parts) => (2n ** 128n * BigInt(i)) / BigInt(parts);
  const generation = (model, length, first, more) =>
    Array.from({ length }, (_, i) => ({
      ...model,
      shard: first + i,
      hash_first: String(edge(i, length)),
      hash_last: String(edge(i + 1, length) - 1n),
      ...more(i),
    }));
  const load = (i) => (i === 7000 ? 0.99 : 0.3 + 0.2 * Math.sin(i / 700));
  let shards;

  window.fetch = async (url, options) => {
    const response = await realFetch(url.replace(/shard=\d+/, "shard=0"), options);
    if (/\/streams\?/.test(url)) {
      const reply = await response.json();
      const streams = Array.from({ length: 50 }, (_, i) => ({ ...reply.streams[0], name: `stream-${i}` }));
      return Response.json({ ...reply, streams, total: 1000, cursor: "50" });
    }
    if (!/\/streams\/.*\/shards$/.test(url)) return response;
    const reply = await response.json();
    shards ??= JSON.stringify({
      ...reply,
      shards: [
        ...generation(reply.shards[0], 5000, 0, () => ({ open: false })),
        ...generation(reply.shards[0], 10000, 5000, (i) => ({ parents: [i >> 1], load: load(i) })),
      ],
    });
    return new Response(shards);
  };
}
