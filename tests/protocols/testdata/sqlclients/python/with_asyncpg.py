import asyncio
import json
import sys

import asyncpg


async def main():
    async with asyncpg.create_pool(sys.argv[1]) as pool:
        print(await pool.fetchrow("SELECT n, total FROM totals WHERE region = $1", "north"))
        async with pool.acquire() as conn:
            await conn.set_type_codec("jsonb", schema="pg_catalog", encoder=json.dumps, decoder=json.loads)
            # The driver looks up arrays of integers in the catalogue.
            for row in await conn.fetch("SELECT * FROM orders WHERE id = ANY($1) ORDER BY id", [1, 3]):
                print(*row)
            await conn.executemany('INSERT INTO shop.visits ("Page", seconds) VALUES ($1, $2)', [("a", 1.5), ("b", None)])
            async with conn.transaction():
                async for row in conn.cursor("SELECT * FROM shop.visits ORDER BY 1", prefetch=1):
                    print(*row)
            try:
                await conn.fetch("SELECT 1 / (id - $1) FROM orders", 1)
            except asyncpg.DivisionByZeroError as error:
                print(error.sqlstate)


asyncio.run(main())
