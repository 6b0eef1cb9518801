image: {repository: registry.example/torc}
