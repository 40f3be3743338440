//! A Pkl module's syntax tree, indexed by the spans of a source map, for writing drift into the source. A site is one
//! member of an object's body.

use formwork_absorb::{Edit, List, Obstacle, Separator};
use pkl_parser::ast::{
    Ast, Body, ExprId, ExprKind, MemberValue, ModifierKind, Module, ModuleMember, Name, ObjectMember,
    ObjectMemberKind, Property, PropertyValue,
};
use pkl_parser::{Interner, Parsed, Span, Symbol, TokenKind, import_name, parse_module, tokenize};
use std::cell::{OnceCell, RefCell};
use std::collections::HashMap;
use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;

/// The longest chain of `local` names that is followed.
const MAX_NAMES: usize = 16;

/// A module, parsed.
pub(super) struct Syntax {
    pub(super) file: u16,
    pub(super) text: Arc<str>,
    pub(super) ast: Ast,
    module: Module,
    /// The body index and member index of each object member, keyed by the start offsets of its name and of
    /// its value.
    members: HashMap<u32, (usize, usize)>,
    /// The indices of the `local` properties, by name.
    locals: HashMap<Symbol, Vec<usize>>,
    /// The spans of the `for` loops.
    loops: Vec<Span>,
    /// The start of the first element that lists each object, by the start of that object's body.
    elements: OnceCell<HashMap<u32, u32>>,
    /// The lists that edits share, by their [`List::open`].
    lists: RefCell<HashMap<usize, Rc<List>>>,
}

/// A member of an object's body.
#[derive(Clone, Copy)]
pub(super) struct BodyMember<'s> {
    pub(super) syntax: &'s Syntax,
    pub(super) body: &'s Body,
    pub(super) index: usize,
}

pub(super) fn bytes(span: Span) -> Range<usize> {
    span.start as usize..span.end as usize
}

impl Syntax {
    /// Parses a module, and indexes its object members and its `local` properties.
    pub(super) fn parse(file: u16, text: Arc<str>) -> Self {
        let Parsed { ast, root: module, .. } = parse_module(&text, &Interner::new());
        let mut members = HashMap::new();
        let mut loops = Vec::new();
        for (number, body) in ast.bodies().iter().enumerate() {
            for (index, member) in ast[body.members].iter().enumerate() {
                if matches!(member.kind, ObjectMemberKind::For { .. }) {
                    loops.push(member.span);
                }
                if let ObjectMemberKind::Property(property) = member.kind {
                    members.insert(ast[property].name.span.start, (number, index));
                }
                if let Some(MemberValue::Expr(value)) = value_of(&ast, member) {
                    members.insert(ast[value].span.start, (number, index));
                }
            }
        }
        let mut locals: HashMap<_, Vec<_>> = HashMap::new();
        for (index, property) in ast.properties().iter().enumerate() {
            if ast.modifier_set(property.modifiers).contains(ModifierKind::Local) {
                locals.entry(property.name.symbol).or_default().push(index);
            }
        }
        Self {
            file,
            text,
            ast,
            module,
            members,
            locals,
            loops,
            elements: OnceCell::new(),
            lists: RefCell::default(),
        }
    }

    /// The member whose name or value begins at a byte.
    pub(super) fn site(&self, start: u32) -> Option<BodyMember<'_>> {
        let (body, index) = *self.members.get(&start)?;
        Some(BodyMember { syntax: self, body: &self.ast.bodies()[body], index })
    }

    /// The local names of the module's imports, except glob imports, by their URIs as written.
    pub(super) fn imports(&self) -> HashMap<String, String> {
        let single = self.ast[self.module.imports].iter().filter(|import| !import.glob);
        let named = single.filter_map(|import| {
            let uri = self.ast.constant(import.uri)?;
            let alias =
                import.alias.map_or(import_name(uri), |name| name.span.text(&self.text).trim_matches('`'));
            Some((uri.to_owned(), alias.to_owned()))
        });
        named.collect()
    }

    /// The body of the module's property `forma`.
    pub(super) fn forma(&self) -> Option<&Body> {
        let forma = self.top_level().filter(|property| property.name.span.text(&self.text) == "forma");
        forma.filter_map(value_of_property).find_map(|value| self.body(value))
    }

    /// The properties of the module itself.
    fn top_level(&self) -> impl Iterator<Item = &Property> {
        self.ast[self.module.members].iter().filter_map(|member| match member {
            ModuleMember::Property(id) => Some(&self.ast[*id]),
            _ => None,
        })
    }

    /// The members of a body, as a list that edits can add to and remove from.
    pub(super) fn list(&self, body: &Body) -> Rc<List> {
        self.shared_list(
            body.span.start as usize + 1,
            self.ast[body.members].iter().map(|member| member.span),
        )
    }

    /// The list that opens at an offset. `items` are read only the first time.
    fn shared_list(&self, open: usize, items: impl Iterator<Item = Span>) -> Rc<List> {
        let list = || List {
            file: self.file,
            open,
            items: items.map(bytes).collect(),
            separator: Separator::Semicolon,
        };
        self.lists.borrow_mut().entry(open).or_insert_with(|| Rc::new(list())).clone()
    }

    /// Follows a value that is just the name of a `local` property to that property's value. Other values are
    /// unchanged.
    pub(super) fn followed(&self, mut value: MemberValue) -> MemberValue {
        for _ in 0..MAX_NAMES {
            let MemberValue::Expr(expr) = value else { break };
            let ExprKind::Name(name) = self.ast[expr].kind else { break };
            let Some(next) = self.local(name).and_then(value_of_property) else { break };
            value = next;
        }
        value
    }

    /// The `local` property with this name, if there is exactly one.
    fn local(&self, name: Name) -> Option<&Property> {
        let [only] = self.locals.get(&name.symbol)?[..] else { return None };
        self.ast.properties().get(only)
    }

    /// The last body of a value that is written as an object. It overrides any earlier ones.
    pub(super) fn body(&self, value: MemberValue) -> Option<&Body> {
        match value {
            MemberValue::Bodies(bodies) => self.ast[bodies].last().map(|body| &self.ast[*body]),
            MemberValue::Expr(expr) => match self.ast[expr].kind {
                ExprKind::New { body, .. } | ExprKind::Amend { body, .. } => Some(&self.ast[body]),
                _ => None,
            },
        }
    }

    /// The argument of a value that is a call of `formae.json`.
    pub(super) fn document(&self, value: MemberValue) -> Option<MemberValue> {
        let MemberValue::Expr(expr) = self.followed(value) else { return None };
        let ExprKind::Member { name, args: Some(args), .. } = self.ast[expr].kind else { return None };
        match (name.span.text(&self.text), &self.ast[args]) {
            ("json" | "htmlSafeJson", [argument]) => Some(MemberValue::Expr(*argument)),
            _ => None,
        }
    }

    /// Whether a value is an object that names its class.
    pub(super) fn names_class(&self, value: MemberValue) -> bool {
        matches!(value, MemberValue::Expr(id) if matches!(self.ast[id].kind, ExprKind::New { ty: Some(_), .. }))
    }

    /// Whether a body amends another object, from which it inherits the members that it does not set.
    pub(super) fn amends(&self, body: &Body) -> bool {
        self.text[..body.span.start as usize].trim_end().ends_with([')', '}'])
    }

    /// The span of an expression, or of all the bodies of a value.
    pub(super) fn span(&self, value: MemberValue) -> Span {
        match value {
            MemberValue::Expr(expr) => self.ast[expr].span,
            MemberValue::Bodies(bodies) => {
                self.ast[bodies].iter().map(|body| self.ast[*body].span).reduce(Span::to).unwrap_or_default()
            }
        }
    }

    /// Fails unless the value is a literal, since overwriting an expression would lose its author's intent.
    pub(super) fn ensure_literal(&self, value: MemberValue) -> Result<(), Obstacle> {
        if self.is_literal(value) {
            return Ok(());
        }
        if self.has_equal_branches(value) {
            return Err(Obstacle::EqualBranches);
        }
        let span = self.span(value);
        let text = span.text(&self.text);
        let (tokens, _) = tokenize(text);
        let mentions = |words: &[&str]| tokens.iter().any(|token| words.contains(&token.span.text(text)));
        let reads = mentions(&["read", "read?", "read*"]);
        if mentions(&["properties"]) || reads && (text.contains("\"prop:") || text.contains("\"env:")) {
            return Err(Obstacle::Parameter);
        }
        Err(if reads { Obstacle::File } else { self.computed(span) })
    }

    /// Whether a value is an `if` that has the same literal in two of its branches.
    fn has_equal_branches(&self, value: MemberValue) -> bool {
        let MemberValue::Expr(start) = value else { return false };
        let mut open = vec![start];
        let mut literals = Vec::new();
        while let Some(expr) = open.pop() {
            let code = self.ast[expr].span.text(&self.text);
            match self.ast[expr].kind {
                ExprKind::Parenthesized(inner) => open.push(inner),
                ExprKind::If { then, otherwise, .. } => open.extend([then, otherwise]),
                _ if literals.contains(&code) => return true,
                _ if self.is_literal(MemberValue::Expr(expr)) => literals.push(code),
                _ => {}
            }
        }
        false
    }

    /// The obstacle for code that is not a literal: `Generated` inside a `for` loop, otherwise `Computed`.
    fn computed(&self, span: Span) -> Obstacle {
        let is_looped = self.loops.iter().any(|around| around.contains(span.start));
        if is_looped { Obstacle::Generated } else { Obstacle::Computed }
    }

    /// Whether a value consists only of constants, and of objects and collections of them.
    fn is_literal(&self, value: MemberValue) -> bool {
        let is_data = |body: &Body| {
            self.ast[body.members]
                .iter()
                .all(|member| value_of(&self.ast, member).is_some_and(|inner| self.is_literal(inner)))
        };
        let is_literal = |expr: &ExprId| self.is_literal(MemberValue::Expr(*expr));
        match value {
            MemberValue::Bodies(bodies) => self.ast[bodies].iter().all(|body| is_data(&self.ast[*body])),
            MemberValue::Expr(expr) => match self.ast[expr].kind {
                ExprKind::Null | ExprKind::Bool(_) | ExprKind::Int(_) | ExprKind::Float(_) => true,
                ExprKind::String(text) => self.ast.constant(text).is_some(),
                ExprKind::Unary { operand: inner, .. } | ExprKind::Parenthesized(inner) => is_literal(&inner),
                ExprKind::New { body, .. } => is_data(&self.ast[body]),
                ExprKind::Call { name, args } => {
                    matches!(name.span.text(&self.text), "List" | "Set" | "Map")
                        && self.ast[args].iter().all(is_literal)
                }
                _ => false,
            },
        }
    }

    pub(super) fn has_comment(&self, span: Span) -> bool {
        let (tokens, _) = tokenize(span.text(&self.text));
        tokens.iter().any(|token| {
            matches!(token.kind, TokenKind::LineComment | TokenKind::BlockComment | TokenKind::DocComment)
        })
    }

    /// Returns the edits that remove the object with this body: its entry in the listing, and the `local`
    /// property that the entry names, if any.
    pub(super) fn removal_edits(&self, body: &Body) -> Result<Vec<Edit>, Obstacle> {
        let listed = self.elements.get_or_init(|| self.find_elements()).get(&body.span.start);
        let listed = listed.and_then(|start| self.site(*start)).ok_or_else(|| self.computed(body.span))?;
        if self.computed(listed.member().span) == Obstacle::Generated {
            return Err(Obstacle::Generated);
        }
        let mut edits = vec![listed.removal()];
        if let Some(MemberValue::Expr(expr)) = listed.value()
            && let ExprKind::Name(name) = self.ast[expr].kind
        {
            edits.extend(self.local(name).and_then(|property| self.without(property)));
        }
        Ok(edits)
    }

    fn find_elements(&self) -> HashMap<u32, u32> {
        let mut elements = HashMap::new();
        for member in self.ast.bodies().iter().flat_map(|body| &self.ast[body.members]) {
            if let ObjectMemberKind::Element(expr) = member.kind
                && let Some(body) = self.body(self.followed(MemberValue::Expr(expr)))
            {
                elements.entry(body.span.start).or_insert(self.ast[expr].span.start);
            }
        }
        elements
    }

    /// Removes a property of an object or of the module.
    fn without(&self, property: &Property) -> Option<Edit> {
        if let Some(site) = self.site(property.name.span.start) {
            return Some(site.removal());
        }
        let list = self.shared_list(0, self.top_level().map(|property| property.span));
        let index = list.items.binary_search_by_key(&bytes(property.span).start, |item| item.start).ok()?;
        Some(Edit::Remove(list, index))
    }

    /// The members of a body.
    pub(super) fn sites<'s>(&'s self, body: &'s Body) -> impl Iterator<Item = BodyMember<'s>> {
        (0..body.members.len()).map(move |index| BodyMember { syntax: self, body, index })
    }
}

impl<'s> BodyMember<'s> {
    pub(super) fn member(self) -> &'s ObjectMember {
        &self.syntax.ast[self.body.members][self.index]
    }

    pub(super) fn value(self) -> Option<MemberValue> {
        value_of(&self.syntax.ast, self.member())
    }

    pub(super) fn is_element(self) -> bool {
        matches!(self.member().kind, ObjectMemberKind::Element(_))
    }

    /// The name of a property.
    pub(super) fn name(self) -> Option<&'s str> {
        let ObjectMemberKind::Property(property) = self.member().kind else { return None };
        Some(self.syntax.ast[property].name.span.text(&self.syntax.text).trim_matches('`'))
    }

    /// The key of an entry, if it is a string literal.
    pub(super) fn key(self) -> Option<&'s str> {
        let ObjectMemberKind::Entry { key, .. } = self.member().kind else { return None };
        let ExprKind::String(text) = self.syntax.ast[key].kind else { return None };
        self.syntax.ast.constant(text)
    }

    /// The edit that removes this member from its body.
    pub(super) fn removal(self) -> Edit {
        Edit::Remove(self.syntax.list(self.body), self.index)
    }
}

/// The value of an element, a property or an entry; `None` for any other member, such as a loop or a spread.
fn value_of(ast: &Ast, member: &ObjectMember) -> Option<MemberValue> {
    match member.kind {
        ObjectMemberKind::Element(expr) => Some(MemberValue::Expr(expr)),
        ObjectMemberKind::Property(property) => value_of_property(&ast[property]),
        ObjectMemberKind::Entry { value, .. } => Some(value),
        _ => None,
    }
}

fn value_of_property(property: &Property) -> Option<MemberValue> {
    match property.value {
        PropertyValue::None => None,
        PropertyValue::Expr(expr) => Some(MemberValue::Expr(expr)),
        PropertyValue::Bodies(bodies) => Some(MemberValue::Bodies(bodies)),
    }
}
