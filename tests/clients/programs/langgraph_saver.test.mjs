// LangGraph's conformance suite for checkpoint savers, with its saver for Redis.
// `TORC_PORT=7001 npx vitest run --globals programs/langgraph_saver.test.mjs`
import { RedisSaver } from '@langchain/langgraph-checkpoint-redis';
import { validate } from '@langchain/langgraph-checkpoint-validation';

validate({
  checkpointerName: '@langchain/langgraph-checkpoint-redis',
  createCheckpointer: () => RedisSaver.fromUrl(`redis://127.0.0.1:${process.env.TORC_PORT}`),
  async destroyCheckpointer(saver) {
    const keys = await saver.client.keys('*');
    await Promise.all(keys.map((key) => saver.client.del(key)));
    await saver.end();
  },
});
