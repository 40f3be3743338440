# An agent and the database that it works with, deployed together: what the agent platform serves (`agent`, `tool`, …)
# and what plugins serve (`POSTGRES::…`, `LOCAL::…`) stand side by side, in one plan, with one rollback.
parameters:
  ApiKey:
    type: string
    no_echo: true
    use_previous_value: true # leave it out on updates: the stored secret is kept
    description: Key of the model provider
  Host:
    type: string
    default: /var/run/postgresql
    description: Where the PostgreSQL server is, a host or a directory of sockets
  Admin:
    type: string
    default: postgres
    description: The user that creates roles and databases
  Root:
    type: string
    description: An existing directory of the agent's machine

resources:
  # Where things live.
  Server:
    type: target
    properties:
      namespace: POSTGRES
      config: { Type: POSTGRES, Host: { param: Host }, User: { param: Admin } }
  Disk:
    type: target
    properties:
      namespace: LOCAL
      config: { Type: LOCAL, Root: { param: Root } }

  # The database, its owner, and a role that may look into it and no more. Nobody chooses or sees its password.
  Owner:
    type: POSTGRES::Server::Role
    target: Server
    properties: { name: store_owner }
  Store:
    type: POSTGRES::Server::Database
    target: Server
    properties: { name: store, owner: { ref: Owner }, template: template0 }
  Orders:
    type: POSTGRES::Database::Schema
    target: Server
    properties: { database: { ref: Store }, name: orders, owner: { ref: Owner } }
  Password:
    type: LOCAL::Random::Password
    target: Disk
    properties: { length: 32, special: false }
  Reader:
    type: POSTGRES::Server::Role
    target: Server
    properties: { name: store_reader, login: true, password: { ref_attr: Password.value } }
  MayRead:
    type: POSTGRES::Database::Grant
    target: Server
    depends_on: [Orders]
    properties:
      database: { ref: Store }
      objectType: SCHEMA
      object: orders
      role: { ref: Reader }
      privileges: [USAGE]

  # What the one who runs the agent's tools connects with.
  Credentials:
    type: LOCAL::FS::File
    target: Disk
    properties: { path: store-reader.password, secretContent: { ref_attr: Password.value } }

  # The agent.
  ProviderKey:
    type: secret
    properties: { name: provider-api-key, value: { param: ApiKey } }
  Provider:
    type: ai_provider
    properties:
      name: Main provider
      provider: openai
      default_model: gpt-4o
      secret_id: { ref: ProviderKey }
  Knowledge:
    type: memory
    properties:
      name: { sub: "About the database ${Store}" }
      description: What the agent knows of the store
  Clerk:
    type: agent
    properties:
      name: Store clerk
      ai_provider_id: { ref: Provider }
      instructions:
        sub: "You answer questions about orders. They are in the schema ${Orders}; you connect as ${Reader}."
      knowledge_config: { memory_ids: [{ ref: Knowledge }] }

outputs:
  agent_id: { ref: Clerk }
  database: { ref: Store }
  role: { ref: Reader }
