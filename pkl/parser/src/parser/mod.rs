//! The parser's entry points and shared state. It uses recursive descent, with precedence climbing for operators.
//!
//! After an error the parser is panicking: it reports nothing more and consumes nothing until the loop
//! over the members of a body or module, or an interpolation, finds a place to go on from.

mod cursor;
mod decode;
mod expr;
mod member;
mod module;
mod object;
mod primary;
mod recovery;
mod string;
mod types;

use cursor::Significant;
use rustc_hash::FxHashMap;

use crate::ast::{Ast, Expr, ExprId, ExprKind, Module, Name, Type, TypeId, TypeKind};
use crate::{Diagnostic, DiagnosticCode, Interner, MAX_DEPTH, Parsed, Span, Symbol, SyntaxDetail, TokenKind};

/// The error for something at the top of a module that begins no member.
pub(crate) const NO_MEMBER: &str =
    "Invalid token at position. Expected a class, typealias, method, or property.";

/// Reads a module. Names go into `interner`.
///
/// Never fails: what is wrong is in [`Parsed::diagnostics`], all of it in one run.
pub fn parse_module(source: &str, interner: &Interner) -> Parsed<Module> {
    let mut parser = Parser::new(source, interner);
    let root = parser.module();
    parser.finish(root)
}

/// Reads a single expression, as for `pkl eval -x`.
pub fn parse_expression(source: &str, interner: &Interner) -> Parsed<ExprId> {
    let mut parser = Parser::new(source, interner);
    let root = parser.expr(None);
    parser.expect_end();
    parser.finish(root)
}

/// Reads a single type.
pub fn parse_type(source: &str, interner: &Interner) -> Parsed<TypeId> {
    let mut parser = Parser::new(source, interner);
    let root = parser.ty("a type");
    parser.expect_end();
    parser.finish(root)
}

struct Parser<'s> {
    source: &'s str,
    tokens: Vec<Significant>,
    /// The position in `tokens` of the next token; the last, the end, is never passed.
    index: usize,
    ast: Ast,
    interner: &'s Interner,
    /// A cache of the names in this text, which saves locking the interner for each use of a name.
    symbols: FxHashMap<&'s str, Symbol>,
    diagnostics: Vec<Diagnostic>,
    /// Where the lexer's errors begin, in order.
    lexer_errors: Vec<u32>,
    panicking: bool,
    depth: u32,
}

impl<'s> Parser<'s> {
    fn new(source: &'s str, interner: &'s Interner) -> Self {
        let (tokens, diagnostics) = cursor::significant_tokens(source);
        Self {
            source,
            index: 0,
            ast: Ast::with_room_for(tokens.len()),
            tokens,
            interner,
            symbols: FxHashMap::default(),
            lexer_errors: diagnostics.iter().map(|diagnostic| diagnostic.span.start).collect(),
            diagnostics,
            panicking: false,
            depth: 0,
        }
    }

    fn finish<Root>(mut self, root: Root) -> Parsed<Root> {
        self.diagnostics.sort_by_key(|diagnostic| diagnostic.span.start);
        Parsed { ast: self.ast, root, diagnostics: self.diagnostics }
    }

    // Looking at tokens.

    fn token(&self) -> Significant {
        self.tokens[self.index]
    }

    fn kind(&self) -> TokenKind {
        self.token().kind
    }

    /// The kind of the token `distance` after the next one.
    fn kind_at(&self, distance: usize) -> TokenKind {
        self.tokens.get(self.index + distance).map_or(TokenKind::End, |token| token.kind)
    }

    fn at(&self, kind: TokenKind) -> bool {
        self.kind() == kind
    }

    /// Whether the next token is of this kind and on the line of the one before.
    fn at_on_line(&self, kind: TokenKind) -> bool {
        let token = self.token();
        token.kind == kind && !token.before.has_newline()
    }

    fn start(&self) -> u32 {
        self.token().span.start
    }

    /// Where the last consumed token ends.
    fn previous_end(&self) -> u32 {
        self.index.checked_sub(1).map_or(0, |index| self.tokens[index].span.end)
    }

    /// From `start` to the last consumed token; empty if none was consumed since.
    fn span_from(&self, start: u32) -> Span {
        Span::new(start, self.previous_end().max(start))
    }

    /// The end of the last consumed token, as an empty span.
    fn here(&self) -> Span {
        Span::empty(self.previous_end())
    }

    // Consuming tokens.

    /// Consumes and returns the next token, but never moves past the end.
    fn bump(&mut self) -> Significant {
        let token = self.token();
        if token.kind != TokenKind::End {
            self.index += 1;
        }
        token
    }

    /// Consumes the next token if it is of this kind and the parser is not panicking, and returns whether it did.
    fn eat(&mut self, kind: TokenKind) -> bool {
        let found = !self.panicking && self.at(kind);
        if found {
            self.bump();
        }
        found
    }

    /// Consumes a token of this kind, or reports that it was expected.
    fn expect(&mut self, kind: TokenKind) -> bool {
        let found = self.eat(kind);
        if !found {
            self.unexpected(&format!("`{}`", kind.text().unwrap_or_default()));
        }
        found
    }

    /// Parses one or more items with commas between them and perhaps after them, and then the token `close`.
    #[inline]
    fn items_until<T>(&mut self, close: TokenKind, mut item: impl FnMut(&mut Self) -> T) -> Vec<T> {
        let mut items = Vec::new();
        loop {
            items.push(item(self));
            if !self.eat(TokenKind::Comma) || self.at(close) {
                break;
            }
        }
        self.close_list(close);
        items
    }

    /// Like [`items_until`](Self::items_until) for `)`, but there may be no item.
    #[inline]
    fn items_in_parens<T>(&mut self, item: impl FnMut(&mut Self) -> T) -> Vec<T> {
        if self.panicking || self.at(TokenKind::RightParen) {
            self.close_list(TokenKind::RightParen);
            return Vec::new();
        }
        self.items_until(TokenKind::RightParen, item)
    }

    /// Consumes the token that ends a list with commas.
    fn close_list(&mut self, close: TokenKind) {
        if !self.eat(close) {
            self.unexpected(&format!("`,` or `{}`", close.text().unwrap_or_default()));
        }
    }

    fn expect_end(&mut self) {
        if !self.at(TokenKind::End) {
            self.unexpected("`EOF`");
        }
    }

    // Reporting.

    /// Reports an error after which parsing can continue. While the parser is panicking, the error is dropped.
    fn report(&mut self, code: DiagnosticCode, span: Span, text: &str) {
        if !self.panicking {
            self.diagnostics.push(Diagnostic::new(code, span, text));
        }
    }

    /// Reports an error, and starts panicking.
    fn fail(&mut self, code: DiagnosticCode, span: Span, text: &str) {
        self.report(code, span, text);
        self.panicking = true;
    }

    /// Reports that the next token is not the expected one, and starts panicking.
    ///
    /// If that token is on a later line, the error points at the end of the last token, where something is missing.
    fn unexpected(&mut self, expected: &str) {
        let token = self.token();
        let shown = if token.kind == TokenKind::End { "EOF" } else { self.token_text() };
        let elsewhere = token.kind == TokenKind::End || token.before.has_newline();
        let place = if elsewhere { self.here() } else { token.span };
        self.unexpected_token(place, shown, Some(expected));
    }

    /// Reports a token, and starts panicking. `expected` lists the tokens that belong there, each in backticks.
    fn unexpected_token(&mut self, place: Span, shown: &str, expected: Option<&str>) {
        let text = match expected {
            Some(expected) => format!("Unexpected token `{shown}`. Expected {expected}."),
            None => format!("Unexpected token `{shown}`."),
        };
        // The detail names the expected token only if there is exactly one.
        let tokens = expected.and_then(|tokens| tokens.strip_prefix('`')?.strip_suffix('`'));
        let expected = tokens.filter(|tokens| !tokens.contains('`')).map(Box::from);
        self.with_detail(SyntaxDetail::UnexpectedToken { expected }, |parser| parser.fail_at(place, &text));
    }

    /// Runs `report`, and adds a detail to the diagnostic that it records, if any. A panicking parser records none.
    fn with_detail(&mut self, detail: SyntaxDetail, report: impl FnOnce(&mut Self)) {
        let position = self.diagnostics.len();
        report(self);
        if let Some(diagnostic) = self.diagnostics.get_mut(position) {
            diagnostic.detail = Some(detail);
        }
    }

    /// Whether the lexer has reported characters directly before the next token, or that token as a malformed number.
    /// That error then explains why the token is unexpected.
    fn is_lexed_wrongly(&self) -> bool {
        let token = self.token();
        let first = self.lexer_errors.partition_point(|start| *start < token.span.start);
        let inside = self.lexer_errors.get(first).is_some_and(|start| *start <= token.span.end);
        let is_number = matches!(token.kind, TokenKind::Int | TokenKind::Float);
        token.before.has_unknown() || (inside && is_number)
    }

    /// Reports an error at the next token, and starts panicking.
    fn fail_here(&mut self, text: &str) {
        self.fail_at(self.token().span, text);
    }

    /// Reports an error that the next token causes at `place`, and starts panicking.
    fn fail_at(&mut self, place: Span, text: &str) {
        // Panicking early suppresses this error if the lexer has already reported its cause.
        self.panicking |= self.is_lexed_wrongly();
        let at_end = self.at(TokenKind::End);
        let code = if at_end { DiagnosticCode::UnexpectedEnd } else { DiagnosticCode::UnexpectedToken };
        self.fail(code, place, text);
    }

    /// The text of the next token.
    fn token_text(&self) -> &'s str {
        self.token().span.text(self.source)
    }

    /// Reports that the text ends too early, and starts panicking.
    fn unexpected_end(&mut self, place: Span) {
        self.fail_at(place, "Unexpected end of file.");
    }

    // Nesting.

    /// Runs `parse` one level deeper. Beyond [`MAX_DEPTH`], reports an error, skips the rest of the text
    /// and returns `None`.
    fn nested<T>(&mut self, parse: impl FnOnce(&mut Self) -> T) -> Option<T> {
        if self.depth == MAX_DEPTH {
            self.fail(
                DiagnosticCode::TooDeep,
                self.token().span,
                &format!("Nested too deeply: more than {MAX_DEPTH} levels."),
            );
            self.index = self.tokens.len() - 1;
            return None;
        }
        self.depth += 1;
        let parsed = parse(self);
        self.depth -= 1;
        Some(parsed)
    }

    // Making nodes.

    /// Stores an expression that spans from `start` to the last consumed token.
    fn add_expr(&mut self, start: u32, kind: ExprKind) -> ExprId {
        let span = self.span_from(start);
        self.ast.add(Expr { span, kind })
    }

    /// Stores an empty placeholder for a missing expression. The caller reports the error.
    fn error_expr(&mut self) -> ExprId {
        let span = Span::empty(self.start());
        self.ast.add(Expr { span, kind: ExprKind::Error })
    }

    /// Stores a type that spans from `start` to the last consumed token.
    fn add_type(&mut self, start: u32, kind: TypeKind) -> TypeId {
        let span = self.span_from(start);
        self.ast.add(Type { span, kind })
    }

    /// Stores an empty placeholder for a missing type. The caller reports the error.
    fn error_type(&mut self) -> TypeId {
        let span = Span::empty(self.start());
        self.ast.add(Type { span, kind: TypeKind::Error })
    }

    // Names.

    /// Parses a name, or reports that one was expected.
    fn name(&mut self) -> Option<Name> {
        if self.panicking {
            return None;
        }
        if self.at(TokenKind::Identifier) {
            return Some(self.identifier());
        }
        if self.at_keyword() {
            self.keyword_as_name();
        } else {
            self.unexpected_token(self.token().span, self.token_text(), Some("`identifier`"));
        }
        None
    }

    /// Consumes the next token, which must be an identifier, and interns it without its back-quotes.
    fn identifier(&mut self) -> Name {
        let span = self.bump().span;
        let text = span.text(self.source);
        let text = match text.strip_prefix('`') {
            Some(text) => text.strip_suffix('`').unwrap_or(text),
            None => text,
        };
        let symbol = *self.symbols.entry(text).or_insert_with(|| self.interner.intern(text));
        Name { symbol, span }
    }

    /// Whether the next token is a keyword, including `import*`, `read*` and `read?`.
    fn at_keyword(&self) -> bool {
        use TokenKind::{ImportGlob, ReadGlob, ReadNullable};
        self.kind().is_keyword() || matches!(self.kind(), ImportGlob | ReadGlob | ReadNullable)
    }

    /// The next token, a keyword, as the language's messages call it.
    fn shown_keyword(&self) -> &'s str {
        match self.kind() {
            TokenKind::TypeAlias => "type_alias",
            TokenKind::ImportGlob => "import_star",
            TokenKind::ReadGlob => "read_star",
            TokenKind::ReadNullable => "read_question",
            _ => self.token_text(),
        }
    }

    /// Reports the next token as a keyword in place of a name, and starts panicking.
    fn keyword_as_name(&mut self) {
        let text = format!(
            "Keyword `{}` is not allowed here.\n\nIf you must use this name as identifier, enclose it in backticks.",
            self.shown_keyword()
        );
        self.fail(DiagnosticCode::NotAllowedHere, self.token().span, &text);
    }
}
