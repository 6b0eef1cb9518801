// Stands in for an embedding model: a text's vector counts a few words, so texts that share them are near.
const WORDS = ['tea', 'coffee', 'cat', 'dog', 'rain', 'sun'];

const embed = (text) => [...WORDS.map((word) => text.toLowerCase().split(word).length - 1), 0.1];

export const embeddings = {
  embedQuery: async (text) => embed(text),
  embedDocuments: async (texts) => texts.map(embed),
};
