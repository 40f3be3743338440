//! The store of parsed and lowered (translated to IR) modules, which all evaluations of a host share and never change.
//! Code is lowered on first use. "Kept" trees are a cache of syntax trees that the host saves between runs, and a
//! "sound" module is one without syntax errors.

mod trees;

use elsa::sync::FrozenVec;
use parking_lot::Mutex;
use pkl_parser::ast::{self, TypeId};
use pkl_parser::{
    Diagnostic, Interner, Origin, Parsed, Span, Symbol, check_expression, check_module, parse_expression,
    parse_module,
};
use rustc_hash::FxHashMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use crate::error::{ErrorCode, Failure, Raised};
use crate::ir::{
    Body, ClassIr, ClassMembers, Code, IrId, Lambda, LambdaCode, LazyBody, Member, MemberSource, Method,
    MethodCode, ModuleIr, Scope, Syntax,
};
use crate::lower::{self, Arguments, Context, Numbers, Outline, Source, Words};
use crate::stdlib;
use trees::{SourceHash, Trees};

/// The URI of a host's expressions, of which each is a module.
pub(crate) const EXPRESSION_URI: &str = "repl:text";

/// From how many bytes of sources on it pays to write their trees down.
const WORTH_KEEPING: usize = 32 << 10;

/// Trees of earlier evaluations, and what this one adds to them.
#[derive(Default)]
struct Kept {
    trees: Trees,
    /// The hashes of the modules' sources.
    hashes: Mutex<Vec<(IrId, SourceHash)>>,
    /// How many bytes were parsed because there was no tree of them.
    parsed: AtomicUsize,
}

/// A module with mistakes, and the first of them.
pub(crate) struct Unsound {
    source: Source,
    first: Diagnostic,
}

/// The modules and interned names that evaluations share.
pub(crate) struct Store {
    pub(crate) interner: Arc<Interner>,
    pub(crate) numbers: Numbers,
    pub(crate) words: Words,
    /// A module takes its place before it is lowered, so that threads don't wait for each other.
    modules: FrozenVec<Box<OnceLock<ModuleIr>>>,
    /// The sound modules of each URI: a file that changed is another module.
    known: Mutex<FxHashMap<Arc<str>, Vec<IrId>>>,
    base: OnceLock<IrId>,
    given: OnceLock<[Member; 4]>,
    /// `None` if trees aren't kept.
    kept: Option<Kept>,
}

impl Store {
    /// A store without modules. If trees are kept, `text` holds those of earlier evaluations.
    pub(crate) fn new(text: Option<Vec<u8>>) -> Self {
        let interner = Arc::new(Interner::starting_with(stdlib::fixed_names()));
        let kept = text.map(|text| Kept { trees: Trees::read(text, &interner), ..Kept::default() });
        let words = Words::new(&interner);
        Self {
            interner,
            numbers: Numbers::default(),
            words,
            modules: FrozenVec::new(),
            known: Mutex::default(),
            base: OnceLock::new(),
            given: OnceLock::new(),
            kept,
        }
    }

    /// Serialises the tree cache for later runs; `None` if the cache is off, or too little was parsed to be worth it.
    pub(crate) fn kept(&self) -> Option<Vec<u8>> {
        let kept = self.kept.as_ref()?;
        if kept.parsed.load(Ordering::Relaxed) < WORTH_KEEPING {
            return None;
        }
        let hashes = kept.hashes.lock().clone();
        let modules = hashes.into_iter().map(|(id, source)| (source, &self.module(id).ast));
        kept.trees.continued(modules, &self.interner)
    }

    /// Like [`kept`](Self::kept), for the modules with a wanted URI. They are parsed once more with an interner of their
    /// own, because this store's has the names of all modules, and those that evaluation computed.
    pub(crate) fn kept_of(&self, is_wanted: &dyn Fn(&str) -> bool) -> Option<Vec<u8>> {
        let kept = self.kept.as_ref()?;
        if kept.parsed.load(Ordering::Relaxed) < WORTH_KEEPING {
            return None;
        }
        let hashes = kept.hashes.lock().clone();
        let modules = hashes.into_iter().map(|(id, source)| (source, self.module(id)));
        // `old` modules already have a tree in the cache, and `new` ones do not.
        let (old, new): (Vec<_>, Vec<_>) = modules
            .filter(|(_, module)| is_wanted(&module.uri))
            .partition(|(source, _)| kept.trees.has(source));
        if new.iter().map(|(_, module)| module.source.len()).sum::<usize>() < WORTH_KEEPING {
            return None;
        }
        let interner = Interner::starting_with(stdlib::fixed_names());
        kept.trees.intern_names(&interner);
        let parse = |&(source, module): &(SourceHash, &ModuleIr)| {
            let parsed = parse_module(&module.source, &interner);
            (source, Syntax::new(parsed.ast, parsed.root))
        };
        let new: Vec<_> = new.iter().map(parse).collect();
        // The trees of `old` are copied from the text, so it does not matter whose names these have.
        let old = old.iter().map(|(source, module)| (*source, &module.ast));
        kept.trees.continued(old.chain(new.iter().map(|(source, syntax)| (*source, syntax))), &interner)
    }

    pub(crate) fn module(&self, id: IrId) -> &ModuleIr {
        self.modules
            .get(id.0 as usize)
            .and_then(OnceLock::get)
            .expect("a module's number is given when it is added")
    }

    /// The base module.
    pub(crate) fn base(&self) -> &ModuleIr {
        let id = self.base.get_or_init(|| {
            let source = stdlib::source("base").expect("the base module is part of the library");
            self.add("pkl:base", source.into()).expect("the base module is well formed").id
        });
        self.module(*id)
    }

    /// Parses and lowers a module, unless the same text was added under the same URI before. Any thread may do it.
    pub(crate) fn add(&self, uri: &str, text: Arc<str>) -> Result<&ModuleIr, Failure> {
        self.add_sound(uri, text).map_err(|unsound| {
            // It is lowered all the same: the error's place is in it.
            let Unsound { source, first } = *unsound;
            let module = self.lower(source);
            let syntax = || Raised::syntax(&first).locate(module.id, first.span);
            too_new(module).unwrap_or_else(syntax).leave(|| module.name.to_string())
        })
    }

    /// Like [`add`](Self::add), but a module with syntax errors is not stored.
    pub(crate) fn add_sound(&self, uri: &str, text: Arc<str>) -> Result<&ModuleIr, Box<Unsound>> {
        if let Some(known) = self.known.lock().get(uri).and_then(|versions| self.with_text(versions, &text)) {
            return Ok(known);
        }
        // The standard library's trees are built in, and never cached.
        let kept = if uri.starts_with("pkl:") { None } else { self.kept.as_ref() };
        let kept = kept.map(|kept| (kept, trees::hash(&text)));
        let module = match kept.and_then(|(kept, hash)| kept.trees.find(&hash, &text, &self.interner)) {
            Some((outline, syntax)) => self.lower(Source { uri: uri.into(), text, outline, syntax }),
            None => self.lower(self.parsed_source(uri, text)?),
        };
        // Parsing ran without the lock, so another thread may have added the same text meanwhile.
        let mut known = self.known.lock();
        let versions = known.entry(Arc::clone(&module.uri)).or_default();
        if let Some(of_another_thread) = self.with_text(versions, &module.source) {
            return Ok(of_another_thread);
        }
        versions.push(module.id);
        if let Some((kept, hash)) = kept {
            kept.hashes.lock().push((module.id, hash));
        }
        Ok(module)
    }

    /// The module that was added last under a URI.
    pub(crate) fn latest(&self, uri: &str) -> Option<&ModuleIr> {
        Some(self.module(*self.known.lock().get(uri)?.last()?))
    }

    /// The version of a module that has exactly this source.
    fn with_text(&self, versions: &[IrId], text: &str) -> Option<&ModuleIr> {
        versions.iter().rev().map(|&id| self.module(id)).find(|module| *module.source == *text)
    }

    /// Assigns a module its id, lowers its outline, and stores it.
    fn lower(&self, source: Source) -> &ModuleIr {
        let index = self.modules.push_get_index(Box::default());
        let id = IrId(u32::try_from(index).expect("modules fill memory before they fill u32"));
        let place = self.modules.get(index).expect("it was just added");
        place.get_or_init(|| lower::lower_module(id, source, &self.interner, &self.numbers))
    }

    /// Parses a module and builds its outline. On a syntax error, the partial result comes with the first diagnostic.
    fn parsed_source(&self, uri: &str, text: Arc<str>) -> Result<Source, Box<Unsound>> {
        let (Parsed { ast, root, .. }, diagnostics) = self.parse(uri, &text);
        let outline = Outline::from_ast(&ast, root, &self.interner);
        let source = Source { uri: uri.into(), text, outline, syntax: Syntax::new(ast, root) };
        match diagnostics.into_iter().next() {
            Some(first) => Err(Box::new(Unsound { source, first })),
            None => Ok(source),
        }
    }

    /// The tree of a source, and what is wrong with it.
    fn parse(&self, uri: &str, source: &str) -> (Parsed<ast::Module>, Vec<Diagnostic>) {
        let mut parsed = stdlib::tree(uri, source).unwrap_or_else(|| parse_module(source, &self.interner));
        let mut diagnostics = std::mem::take(&mut parsed.diagnostics);
        if !uri.starts_with("pkl:") {
            if diagnostics.is_empty() {
                diagnostics = check_module(source, &parsed, &self.interner, Origin::User);
            }
            if let Some(kept) = &self.kept {
                kept.parsed.fetch_add(source.len(), Ordering::Relaxed);
            }
        }
        (parsed, diagnostics)
    }

    /// Parses and lowers an expression in the scope of a module.
    pub(crate) fn add_expression(&self, text: &str, module: &ModuleIr) -> Result<&ModuleIr, Failure> {
        let mut parsed = parse_expression(text, &self.interner);
        let mut diagnostics = std::mem::take(&mut parsed.diagnostics);
        if diagnostics.is_empty() {
            diagnostics = check_expression(text, &parsed, &self.interner);
        }
        // The expression is stored as an empty module, so that errors can point into its text.
        let root = ast::Module {
            span: Span::default(),
            decl: None,
            imports: ast::List::EMPTY,
            members: ast::List::EMPTY,
        };
        let expr = parsed.root;
        let outline = Outline::default();
        let syntax = Syntax::new(parsed.ast, root);
        let ir = self.lower(Source { uri: EXPRESSION_URI.into(), text: text.into(), outline, syntax });
        let id = ir.id;
        if let Some(first) = diagnostics.first() {
            let error = Raised::syntax(first).locate(id, first.span);
            return Err(error.leave(String::new));
        }
        ir.expression.get_or_init(|| lower::lower_expression(self.context(id), &module.scope, expr));
        Ok(ir)
    }

    /// The four shared definitions of members that have no code.
    fn given_members(&self) -> &[Member; 4] {
        self.given.get_or_init(|| {
            let sources = [
                MemberSource::Given,
                MemberSource::ModuleAt,
                MemberSource::ResourceAt,
                MemberSource::Forward,
            ];
            let base = self.base();
            sources.map(|source| Member::unnamed(base.id, source, Span::default(), Arc::clone(&base.scope)))
        })
    }

    /// The definition of every member whose value is given instead of computed.
    pub(crate) fn given(&self) -> &Member {
        &self.given_members()[0]
    }

    /// The definition of every member whose value is a module found by a pattern.
    pub(crate) fn module_at(&self) -> &Member {
        &self.given_members()[1]
    }

    /// The definition of every member whose value is a resource found by a pattern.
    pub(crate) fn resource_at(&self) -> &Member {
        &self.given_members()[2]
    }

    /// The definition of every member whose value is another object's.
    pub(crate) fn forward(&self) -> &Member {
        &self.given_members()[3]
    }

    /// Interns a name.
    pub(crate) fn symbol(&self, text: &str) -> Symbol {
        self.interner.intern(text)
    }

    /// The context for lowering code of a module. Every module but `pkl:base` itself sees the names of `pkl:base`.
    pub(crate) fn context(&self, id: IrId) -> Context<'_> {
        let module = self.module(id);
        let base = (&*module.uri != "pkl:base").then(|| &*self.base().names);
        Context { module: id, ast: &module.ast, numbers: &self.numbers, base, words: &self.words }
    }

    /// The IR of an object body. Like the accessors below, it lowers the code on first use.
    pub(crate) fn body<'a>(&self, lazy: &'a LazyBody) -> &'a Body {
        lazy.body.get_or_init(|| lower::lower_body(self.context(lazy.module), lazy, Arguments::Given))
    }

    /// A body with parameters that amends something other than a function.
    pub(crate) fn unapplied_body<'a>(&self, lazy: &'a LazyBody) -> &'a Body {
        let lower = || lower::lower_body(self.context(lazy.module), lazy, Arguments::Missing);
        lazy.unapplied.get_or_init(|| Box::new(lower()))
    }

    /// The code of a member's value.
    pub(crate) fn member_code<'a>(&self, member: &'a Member) -> &'a Code {
        member.code.get_or_init(|| Box::new(lower::lower_member(self.context(member.module), member)))
    }

    /// The code of a member's declared type, if it has one.
    pub(crate) fn member_type<'a>(&self, member: &'a Member) -> Option<&'a Code> {
        member.ty?;
        let lower = || lower::lower_member_type(self.context(member.module), member).map(Box::new);
        member.type_code.get_or_init(lower).as_deref()
    }

    pub(crate) fn method_code<'a>(&self, method: &'a Method) -> &'a MethodCode {
        method.code.get_or_init(|| Box::new(lower::lower_method(self.context(method.module), method)))
    }

    pub(crate) fn lambda_code<'a>(&self, lambda: &'a Lambda) -> &'a LambdaCode {
        lambda.code.get_or_init(|| lower::lower_lambda(self.context(lambda.module), lambda))
    }

    pub(crate) fn class_members<'a>(&self, module: &ModuleIr, class: &'a ClassIr) -> &'a ClassMembers {
        class.members.get_or_init(|| lower::lower_class(self.context(module.id), class))
    }

    /// The code of an annotation.
    pub(crate) fn annotation_code<'a>(
        &self,
        module: &'a ModuleIr,
        annotation: &ast::Annotation,
        scope: &Arc<Scope>,
    ) -> &'a Code {
        let place = annotation.span.start;
        if let Some(code) = module.annotations.get(&place) {
            return code;
        }
        let code = lower::lower_annotation(self.context(module.id), scope, annotation);
        module.annotations.insert(place, Box::new(code))
    }

    /// The type that an alias stands for.
    pub(crate) fn alias_type<'a>(&self, alias: &'a crate::ir::AliasIr) -> &'a Code {
        alias.ty.get_or_init(|| {
            let cx = self.context(alias.module);
            lower::lower_type(cx, &alias.scope, cx.ast[alias.ast].ty)
        })
    }

    /// The type that a class extends, with its arguments.
    pub(crate) fn supertype_code<'a>(
        &self,
        module: &'a ModuleIr,
        ty: TypeId,
        scope: &Arc<Scope>,
    ) -> &'a Code {
        let cx = self.context(module.id);
        let place = cx.ast[ty].span.start;
        if let Some(code) = module.supertypes.get(&place) {
            return code;
        }
        module.supertypes.insert(place, Box::new(lower::lower_type(cx, scope, ty)))
    }
}

/// Line and column of an offset in a module, counted from one, and the text of the line.
pub(crate) fn line_of(module: &ModuleIr, offset: u32) -> (u32, u32, &str) {
    let lines = module.lines.get_or_init(|| {
        let ends = module.source.bytes().zip(1_u32..).filter(|(byte, _)| *byte == b'\n');
        std::iter::once(0).chain(ends.map(|(_, next)| next)).collect()
    });
    let line = lines.partition_point(|&start| start <= offset).saturating_sub(1);
    let start = lines[line] as usize;
    let text = module.source[start..].lines().next().unwrap_or_default();
    let until = module.source.get(start..offset as usize).unwrap_or_default();
    let column = u32::try_from(until.chars().count() + 1).unwrap_or(u32::MAX);
    (u32::try_from(line + 1).unwrap_or(u32::MAX), column, text)
}

/// The error of a module that asks for a later version of the language.
pub(crate) fn too_new(module: &ModuleIr) -> Option<Failure> {
    let (wanted, span) = module.min_version.as_ref()?;
    let numbers = |version: &str| -> Vec<u32> {
        version.split(['.', '-', '+']).take(3).map(|part| part.parse().unwrap_or(0)).collect()
    };
    let name = &module.name;
    let ours = crate::LANGUAGE_VERSION;
    (numbers(wanted) > numbers(ours)).then(|| {
        let message = format!(
            "Module `{name}` requires Pkl version {wanted} or higher, but your Pkl version is {ours}."
        );
        Raised::new(ErrorCode::InvalidDeclaration, message).locate(module.id, *span)
    })
}
