//! Connects to PostgreSQL by libpq's rules: connection strings, variables, password files and TLS.
