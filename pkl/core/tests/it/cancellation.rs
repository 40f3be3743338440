//! A host stops an evaluation from another thread.

use pkl_core::{Cancellation, ErrorCode, Evaluator, ModuleSource};
use std::sync::Arc;

#[test]
fn a_cancellation_stops_the_running_evaluation_and_later_ones() {
    let cancellation = Cancellation::default();
    let (began, has_begun) = std::sync::mpsc::channel();
    let builder = Evaluator::builder().trace(Arc::new(move |_| began.send(()).expect("it is awaited")));
    let evaluator = builder.cancellation(cancellation.clone()).build();
    std::thread::spawn(move || has_begun.recv().map(|()| cancellation.cancel()));
    for text in ["a = IntSeq(trace(0), 9999999999999).fold(0, (_, it) -> it)", "a = 1"] {
        let error = evaluator.evaluate_module(&ModuleSource::text(text)).expect_err(text);
        assert_eq!(
            (error.code, error.message.as_str()),
            (ErrorCode::LimitExceeded, "Evaluation was cancelled.")
        );
    }
}
