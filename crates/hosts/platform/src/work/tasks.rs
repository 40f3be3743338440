//! Tasks, for the agent runtime, which creates them, runs the actions of their states and moves them.

pub use crate::types::task::{
    Action, ActionSecrets, ActiveDispatch, Attempt, Automation, Cause, Dispatch, EncodedCaller, Gate, Move,
    Moved, Mover, Placement, Principal, Retry, Route, Status, Target, TaskState, Work, WorkflowVersion,
    announce, approve, awaiting, cancel_run, create, has_ended, hold, is_held, release, start_held,
    task_data, transition, write_payload,
};
