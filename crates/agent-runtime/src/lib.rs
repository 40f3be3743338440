//! Runs deployed agents, tools, orchestrations, evals, triggers and webhooks.
