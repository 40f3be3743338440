//! The entry point for a host: an evaluator is built once and evaluates many modules.

use pkl_data::tree::Tree;
use std::path::Path;
use std::sync::Arc;
use std::thread;

use crate::ahead::{Ahead, Work};
use crate::detail::DetailedError;
use crate::error::{Error, ErrorCode, Failure, Raised, SourcePlace, TraceFrame};
use crate::host::{Cancellation, Dependencies, Limits, ModuleReader, ResourceReader, TraceMode};
use crate::reader::{Allowed, EnvReader, FileReader, LibraryReader, PropertyReader, Readers};
use crate::session::{DetailedSession, Session};
use crate::store::Store;
use crate::vm::Vm;

/// How much address space an evaluation's stack reserves at most; only what is used takes memory.
const STACK_SIZE: usize = if cfg!(debug_assertions) { 2 << 30 } else { 1 << 30 };

/// Enough for programs that aren't made to nest. Without optimisation frames are of any size.
const LEAST_STACK_SIZE: usize = if cfg!(debug_assertions) { STACK_SIZE } else { 128 << 20 };

/// The stack size of an evaluation. It follows the memory limit, since the stack takes memory too.
fn stack_size(limits: &Limits) -> usize {
    limits.memory.clamp(LEAST_STACK_SIZE, STACK_SIZE)
}

/// A module to evaluate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ModuleSource {
    /// The module at an absolute URI, loaded by the evaluator's readers.
    Uri(String),
    /// This text. The URI is what relative imports are resolved against.
    Text {
        /// The module's URI.
        uri: String,
        /// The module's text.
        text: String,
    },
}

impl ModuleSource {
    /// The module in a file.
    ///
    /// # Errors
    /// If the path can't be made absolute.
    pub fn file(path: impl AsRef<Path>) -> std::io::Result<Self> {
        crate::reader::file_uri(path.as_ref()).map(Self::Uri)
    }

    /// A text that has no place of its own.
    pub fn text(text: impl Into<String>) -> Self {
        Self::Text { uri: "repl:text".to_owned(), text: text.into() }
    }
}

/// Receives what `trace` writes, a line each.
pub type TraceSink = Arc<dyn Fn(&str) + Send + Sync>;

/// Decides what an [`Evaluator`] can read and how far it may go.
pub struct EvaluatorBuilder {
    readers: Readers,
    limits: Limits,
    trace: Option<TraceSink>,
    trace_mode: TraceMode,
    frees_always: bool,
    kept: Option<Vec<u8>>,
    cancellation: Cancellation,
}

impl EvaluatorBuilder {
    /// Adds a reader of modules.
    #[must_use]
    pub fn module_reader(mut self, reader: impl ModuleReader + 'static) -> Self {
        self.readers.modules.push(Box::new(reader));
        self
    }

    /// Adds a reader of resources.
    #[must_use]
    pub fn resource_reader(mut self, reader: impl ResourceReader + 'static) -> Self {
        self.readers.resources.push(Box::new(reader));
        self
    }

    /// Adds a reader of resources each read of which may give another value.
    #[must_use]
    pub fn volatile_resource_reader(mut self, reader: impl ResourceReader + 'static) -> Self {
        self.readers.volatile.push(reader.scheme().to_owned());
        self.resource_reader(reader)
    }

    /// Replaces each reader of resources that was added so far, as with one that observes it.
    #[must_use]
    pub fn map_resource_readers(
        mut self,
        change: impl FnMut(Box<dyn ResourceReader>) -> Box<dyn ResourceReader>,
    ) -> Self {
        self.readers.resources = self.readers.resources.into_iter().map(change).collect();
        self
    }

    /// Lets programs name packages in dependency notation (`@name/path`).
    #[must_use]
    pub fn dependencies(mut self, dependencies: impl Dependencies + 'static) -> Self {
        self.readers.dependencies = Some(Box::new(dependencies));
        self
    }

    /// Lets programs read files, all of them or those below a root.
    #[must_use]
    pub fn files(self, reader: FileReader) -> Self {
        self.module_reader(reader.clone()).resource_reader(reader)
    }

    /// Lets programs read environment variables, those given here.
    #[must_use]
    pub fn environment<N: Into<String>, V: Into<Arc<str>>>(
        self,
        values: impl IntoIterator<Item = (N, V)>,
    ) -> Self {
        self.resource_reader(EnvReader::new(values))
    }

    /// Lets programs read external properties, those given here.
    #[must_use]
    pub fn properties<N: Into<String>, V: Into<Arc<str>>>(
        self,
        values: impl IntoIterator<Item = (N, V)>,
    ) -> Self {
        self.resource_reader(PropertyReader::new(values))
    }

    /// Which modules may be loaded, those given as text among them; all that have a reader, if nothing is said.
    #[must_use]
    pub fn allowed_modules(mut self, allowed: Allowed) -> Self {
        self.readers.allowed_modules = allowed;
        self
    }

    /// Which resources may be read; all that have a reader, if nothing is said.
    #[must_use]
    pub fn allowed_resources(mut self, allowed: Allowed) -> Self {
        self.readers.allowed_resources = allowed;
        self
    }

    /// Bounds of each evaluation.
    #[must_use]
    pub fn limits(mut self, limits: Limits) -> Self {
        self.limits = limits;
        self
    }

    /// Lets another thread stop the evaluations.
    #[must_use]
    pub fn cancellation(mut self, cancellation: Cancellation) -> Self {
        self.cancellation = cancellation;
        self
    }

    /// Who receives what `trace` writes; nobody, if nothing is said.
    #[must_use]
    pub fn trace(mut self, sink: TraceSink) -> Self {
        self.trace = Some(sink);
        self
    }

    /// How `trace` shows values; on one line each, if nothing is said.
    #[must_use]
    pub fn trace_mode(mut self, mode: TraceMode) -> Self {
        self.trace_mode = mode;
        self
    }

    /// Turns on the cache of syntax trees. `text` is an earlier result of [`Evaluator::kept`]; any other content is
    /// treated as an empty cache.
    #[must_use]
    pub fn keep(mut self, text: Vec<u8>) -> Self {
        self.kept = Some(text);
        self
    }

    /// Frees short-lived values from the start, not only once the heap is large. Results are the same.
    #[must_use]
    pub fn free_always(mut self) -> Self {
        self.frees_always = true;
        self
    }

    /// The evaluator.
    pub fn build(mut self) -> Evaluator {
        // Modules read their output format from an external property, so `prop:` always needs a reader.
        if !self.readers.resources.iter().any(|reader| reader.scheme() == "prop") {
            self.readers.resources.push(Box::new(PropertyReader::default()));
        }
        Evaluator {
            store: Store::new(self.kept),
            readers: self.readers,
            limits: self.limits,
            trace: self.trace,
            trace_mode: self.trace_mode,
            frees_always: self.frees_always,
            cancellation: self.cancellation,
        }
    }
}

/// Evaluates Pkl modules. Each evaluation has values of its own; parsed modules are shared by all.
///
/// ```
/// use pkl_core::{Evaluator, ModuleSource};
///
/// let evaluator = Evaluator::builder().build();
/// let module = ModuleSource::text("name = \"Dodo\"\ngreeting = \"Hello, \\(name)!\"");
/// let value = evaluator.evaluate_expression(&module, "greeting").unwrap();
/// assert_eq!(value, pkl_data::tree::Tree::string("Hello, Dodo!"));
/// ```
pub struct Evaluator {
    store: Store,
    pub(crate) readers: Readers,
    limits: Limits,
    cancellation: Cancellation,
    trace: Option<TraceSink>,
    trace_mode: TraceMode,
    frees_always: bool,
}

impl Evaluator {
    /// A builder whose evaluator reads the standard library only, and has no external properties.
    pub fn builder() -> EvaluatorBuilder {
        EvaluatorBuilder {
            readers: Readers { modules: vec![Box::new(LibraryReader)], ..Readers::default() },
            limits: Limits::default(),
            trace: None,
            trace_mode: TraceMode::default(),
            frees_always: false,
            kept: None,
            cancellation: Cancellation::default(),
        }
    }

    /// Serialises the cache of syntax trees for [`EvaluatorBuilder::keep`]. `None` if the cache is off, or too little
    /// was parsed to be worth saving. A cached tree is used only for the exact source that it was parsed from.
    pub fn kept(&self) -> Option<Vec<u8>> {
        self.store.kept()
    }

    /// Like [`kept`](Self::kept), but adds only the modules whose URI is wanted. The result has no literal and no name
    /// of any other module.
    pub fn kept_of(&self, is_wanted: &dyn Fn(&str) -> bool) -> Option<Vec<u8>> {
        self.store.kept_of(is_wanted)
    }

    /// Drops the evaluator but leaks its modules. A host that is about to exit saves the time of many small frees.
    pub fn end(self) {
        let Self { store, .. } = self;
        std::mem::forget(store);
    }

    /// The module's value: its properties, without what `output` says about it.
    ///
    /// # Errors
    /// Why the module can't be loaded or one of its members evaluated.
    pub fn evaluate_module(&self, module: &ModuleSource) -> Result<Tree, Error> {
        self.session(module, |session| {
            let module = session.module();
            session.export(module)
        })
    }

    /// The value of an expression in the scope of a module.
    ///
    /// # Errors
    /// Why the module can't be loaded or the expression evaluated.
    pub fn evaluate_expression(&self, module: &ModuleSource, expression: &str) -> Result<Tree, Error> {
        self.session(module, |session| {
            let value = session.evaluate(expression)?;
            session.export(value)
        })
    }

    /// An expression's value as text, as an interpolation shows it.
    ///
    /// # Errors
    /// Why the module can't be loaded or the expression evaluated.
    pub fn expression_text(&self, module: &ModuleSource, expression: &str) -> Result<String, Error> {
        self.session(module, |session| {
            let value = session.evaluate(expression)?;
            session.text_of(value)
        })
    }

    /// `output.text` of a module.
    ///
    /// # Errors
    /// Why the module can't be loaded or rendered.
    pub fn output_text(&self, module: &ModuleSource) -> Result<String, Error> {
        self.session(module, |session| {
            let rendered = session.output_text()?;
            Ok(rendered)
        })
    }

    /// `output.bytes` of a module.
    ///
    /// # Errors
    /// Why the module can't be loaded or rendered.
    pub fn output_bytes(&self, module: &ModuleSource) -> Result<Vec<u8>, Error> {
        self.session(module, |session| {
            let rendered = session.output_bytes()?;
            Ok(rendered)
        })
    }

    /// Paths and contents of the files of `output.files`, in its order.
    ///
    /// # Errors
    /// Why the module can't be loaded or one of its files rendered.
    pub fn output_files(&self, module: &ModuleSource) -> Result<Vec<(String, Vec<u8>)>, Error> {
        self.session(module, |session| {
            let rendered = session.output_files()?;
            Ok(rendered)
        })
    }

    /// Runs `work` with the values of one evaluation, on a thread with a stack fit for deep programs.
    ///
    /// # Errors
    /// Why the module can't be loaded, or what `work` returns.
    pub fn session<T: Send>(
        &self,
        module: &ModuleSource,
        work: impl FnOnce(&mut Session<'_, '_>) -> Result<T, Error> + Send,
    ) -> Result<T, Error> {
        self.on_own_thread(module, work)
    }

    /// Like [`session`](Self::session), with errors that have their [`Detail`](crate::Detail).
    ///
    /// # Errors
    /// Why the module can't be loaded, or what `work` returns.
    pub fn detailed_session<T: Send>(
        &self,
        module: &ModuleSource,
        work: impl FnOnce(&mut DetailedSession<'_, '_>) -> Result<T, DetailedError> + Send,
    ) -> Result<T, DetailedError> {
        self.on_own_thread(module, work)
    }

    /// Runs an evaluation on a new thread with a large stack, waits for it, and passes on its panic.
    fn on_own_thread<T: Send, E: From<DetailedError> + Send>(
        &self,
        module: &ModuleSource,
        work: impl FnOnce(&mut Session<'_, '_, E>) -> Result<T, E> + Send,
    ) -> Result<T, E> {
        thread::scope(|scope| {
            let evaluation = self.thread("pkl").spawn_scoped(scope, || {
                // The evaluation may start threads in the same scope, which prefetch the modules of glob imports.
                let start = |work: Arc<Work>| {
                    let run = move || work.run(&self.store, &self.readers);
                    self.thread("pkl-ahead").spawn_scoped(scope, run).is_ok()
                };
                self.run(module, Ahead::new(Box::new(start)), work)
            });
            match evaluation.map(thread::ScopedJoinHandle::join) {
                Ok(Ok(result)) => result,
                Ok(Err(panic)) => std::panic::resume_unwind(panic),
                Err(error) => {
                    let message = format!("The evaluation's thread can't be started: {error}");
                    Err(resolve_error(&self.store, Raised::new(ErrorCode::LimitExceeded, message)).into())
                }
            }
        })
    }

    /// A thread builder with an evaluation's stack size, so that any thread can parse equally deep sources.
    fn thread(&self, name: &str) -> thread::Builder {
        thread::Builder::new().name(name.to_owned()).stack_size(stack_size(&self.limits))
    }

    /// Creates the virtual machine on the current thread, loads `module`, and calls `work` with a session for it.
    fn run<'ir, T, E: From<DetailedError>>(
        &'ir self,
        module: &ModuleSource,
        ahead: Ahead<'ir>,
        work: impl FnOnce(&mut Session<'_, '_, E>) -> Result<T, E>,
    ) -> Result<T, E> {
        let sink = self.trace.clone();
        let trace = Box::new(move |line: &str| {
            if let Some(sink) = &sink {
                sink(line);
            }
        });
        let limits = self.limits.clone();
        let stack_size = stack_size(&self.limits);
        let mut vm = Vm::new(&self.store, &self.readers, ahead, limits, stack_size, trace);
        // Readers learn the time limit from this thread-local.
        crate::host::DEADLINE.set(vm.deadline());
        vm.trace_mode = self.trace_mode;
        vm.cancellation = self.cancellation.clone();
        vm.check_cancellation().map_err(|failure| resolve_error(&self.store, failure))?;
        if self.frees_always {
            vm.frees_from = 0;
        }
        let loaded = match module {
            ModuleSource::Uri(uri) => vm.load_module(uri),
            // A module that is given as text needs no reader, but must still be allowed.
            ModuleSource::Text { uri, text } => self
                .readers
                .check_module(uri)
                .and_then(|()| self.store.add(uri, text.as_str().into()))
                .and_then(|ir| vm.load_ir(ir)),
        };
        let object = loaded.and_then(|id| Ok((id, vm.module_object(id)?)));
        let (id, object) = object.map_err(|failure| resolve_error(&self.store, failure))?;
        work(&mut Session::new(&mut vm, id, object))
    }
}

/// An error as the host sees it: places as lines and columns.
pub(crate) fn resolve_error(store: &Store, failure: Failure) -> DetailedError {
    // Turn a place that is still pending into a last frame, without a member name.
    let failure = failure.leave(String::new);
    let trace = failure
        .frames
        .iter()
        .filter(|frame| frame.span != pkl_parser::Span::default())
        .map(|frame| TraceFrame {
            place: source_place(store, frame.module, frame.span),
            member: frame.member.clone(),
            link: None,
        })
        .collect();
    let Raised { code, message, hint, detail, .. } = *failure;
    DetailedError { code, message, hint, advice: None, trace, detail: detail.map(Box::new) }
}

/// Resolves a byte span of a module to lines and columns, with the text of its first line.
pub(crate) fn source_place(store: &Store, module: crate::ir::IrId, span: pkl_parser::Span) -> SourcePlace {
    let ir = store.module(module);
    let (line, column, text) = crate::store::line_of(ir, span.start);
    let inside = span.text(&ir.source).lines().next().unwrap_or_default().chars().count();
    let last = span.text(&ir.source).char_indices().next_back().map_or(0, |(index, _)| index);
    let (end_line, end_column, _) =
        crate::store::line_of(ir, span.start.saturating_add(u32::try_from(last).unwrap_or(0)));
    SourcePlace {
        uri: Arc::clone(&ir.uri),
        line,
        column,
        width: u32::try_from(inside.max(1)).unwrap_or(u32::MAX),
        end: (end_line, end_column),
        text: text.to_owned(),
    }
}
