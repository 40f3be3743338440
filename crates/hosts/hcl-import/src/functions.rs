//! Translates the calls of functions. Where Pkl has an exact counterpart for the types of the arguments, the code uses that.

use crate::expressions::needs_value;
use crate::helpers::no_counterpart;
use crate::shape::Shape;
use crate::term::{Form, Gap, Piece, Term, Translated, Ty, codes, entries_code, frame_of};
use crate::translator::Translator;
use formwork_hcl::hcl::edit::expr::{Expression, FuncCall};
use std::collections::BTreeSet;

impl Translator<'_> {
    /// Translates a function call: into plain Pkl where possible, otherwise into a call of a helper in `hcl.pkl`.
    pub(crate) fn call(&mut self, call: &FuncCall) -> Translated {
        if let Some(term) = self.checkout_dependent_call(call) {
            return term;
        }
        let name = call.name.name.as_str();
        let expands = call.args.expand_final();
        let written: Vec<&Expression> = call.args.iter().collect();
        // These functions are handled before their arguments are translated.
        match (name, &written[..]) {
            _ if !call.name.namespace.is_empty() => return Err(no_counterpart(name)),
            ("sensitive" | "ephemeralasnull", _) => return Err(Gap::secret()),
            _ if expands => {}
            ("nonsensitive", [value]) => return self.term(value),
            ("try", [before @ .., last]) => return self.try_call(before, last),
            ("can", [calculation]) => return self.can_call(calculation),
            _ if name.starts_with("file") || name == "templatefile" => {
                return self.file_function(name, &written);
            }
            _ => {}
        }
        let arguments = written.iter().map(|argument| self.term(argument)).collect::<Translated<Vec<_>>>()?;
        if expands {
            return self.helper(name, &arguments, true);
        }
        if name.starts_with("cidr") {
            return self.network_function(name, &arguments);
        }
        // Pkl has other rules for null.
        if self.reads.null && ["format", "join", "merge", "tolist", "tomap", "toset"].contains(&name) {
            return self.helper(name, &arguments, false);
        }
        let found = self
            .string_function(name, &arguments)
            .or_else(|| self.element_call(name, &arguments))
            .or_else(|| self.map_function(name, &arguments))
            .or_else(|| list_function(name, &arguments));
        self.reads.null |= name == "one";
        // A term's frame is the literal text that its code reveals, which the checks for secrets use.
        match (found, name, &arguments[..]) {
            (None, "lookup", [map, key]) => self.select(map, key),
            (None, "tolist", [set]) if set.ty == Ty::Ref(Shape::Set(Shape::Text.into())) => {
                self.helper("sort", &arguments, false)
            }
            (None, ..) => self.helper(name, &arguments, false),
            (Some(found), "format" | "lookup", _) => Ok(found),
            (Some(found), "element" | "one" | "values", [first, ..]) => {
                Ok(found.framed(first.element_frame()))
            }
            (Some(found), ..) => Ok(found.framed(frame_of(&arguments))),
        }
    }

    /// Translates `element` of a known list. Pkl's remainder would keep the sign of a negative index.
    fn element_call(&mut self, name: &str, arguments: &[Term]) -> Option<Term> {
        let ("element", [list, index]) = (name, arguments) else { return None };
        if index.ty != Ty::Number {
            return None;
        }
        let element = list.ty.list_element()?;
        Some(Term::new(format!("{}.element({}, {})", self.hcl(), list.code, index.code), element))
    }

    /// Translates an argument of `try` or `can`, whose errors are caught. One that reads a secret variable is rejected,
    /// since a missing value of that variable would be caught too.
    fn guarded(&mut self, calculation: &Expression) -> Translated {
        let (term, reads) = self.tracking_reads(|this| {
            // The author expects something to be absent.
            this.reads.null = true;
            this.term(calculation)
        });
        self.reads.add(reads);
        if reads.secret { Err(Gap::secret()) } else { term }
    }

    /// Whether a calculation takes a reference apart, so that it may fail during the apply.
    fn may_fail_later(&mut self, term: &Term) -> bool {
        let helpers = self.hcl();
        matches!(term.ty, Ty::Ref(_) | Ty::Mixed)
            && (term.code.contains(".at(") || term.code.contains(&helpers))
    }

    /// Translates `try`. The last choice is evaluated only if all others fail.
    fn try_call(&mut self, choices: &[&Expression], last: &Expression) -> Translated {
        let mut result = self.term(last)?;
        for choice in choices.iter().rev() {
            let choice = self.guarded(choice)?;
            let helper = if self.may_fail_later(&choice) { "tryReference" } else { "try" };
            let code = format!("{}.{helper}(() -> {}, () -> {})", self.hcl(), choice.code, result.code);
            result = Term::new(code, choice.ty.or(&result.ty)).framed(frame_of([&choice, &result]));
        }
        Ok(result)
    }

    /// Translates `can`, unless the result would be known only during the apply.
    fn can_call(&mut self, calculation: &Expression) -> Translated {
        let term = self.guarded(calculation)?;
        if self.may_fail_later(&term) {
            return Err(needs_value());
        }
        Ok(Term::new(format!("{}.can(() -> {})", self.hcl(), term.code), Ty::Bool))
    }

    /// `lookup` with a fallback, if the types allow plain Pkl for it.
    fn lookup(&mut self, map: &Term, key: &Term, fallback: &Term) -> Option<Term> {
        let element = match (&map.ty, key.literal_text()) {
            (Ty::Object(members), Some(name)) => members.get(name).cloned().unwrap_or(Ty::Plain),
            (other, _) if key.ty == Ty::Text => other.map_element()?,
            _ => return None,
        };
        self.reads.null = true;
        // The fallback gets the type of a typed map's elements.
        let is_typed = map.is_named && matches!((&map.ty, &map.form), (Ty::Map(_), Form::Computed));
        let converts = is_typed && element.is_scalar() && fallback.ty.is_scalar();
        let fallback =
            &if converts { self.coerced(fallback.clone(), &element).ok()? } else { fallback.clone() };
        let found = map.then(&format!(".getOrNull({})", key.code), element.or(&fallback.ty));
        let is_null = fallback.is_null();
        let frame = frame_of([&Term::new("", Ty::Plain).framed(map.element_frame()), fallback]);
        if is_null {
            return Some(found.framed(frame));
        }
        // A key whose value is null does not get the fallback.
        let map = map.operand();
        let key = &key.code;
        let code = format!("if ({map}.containsKey({key})) {map}[{key}] else {}", fallback.code);
        Some(Term::compound(code, found.ty).framed(frame))
    }

    /// A function on strings in plain Pkl; `None` if the call needs a helper.
    fn string_function(&mut self, name: &str, arguments: &[Term]) -> Option<Term> {
        let is_text = |term: &Term| matches!(term.ty, Ty::Text | Ty::Ref(_));
        let result_type = |term: &Term| if term.ty.is_plain() { Ty::Text } else { Ty::Ref(Shape::Text) };
        Some(match (name, arguments) {
            ("trimspace", [text]) if text.ty == Ty::Text => text.then(".trim()", Ty::Text),
            ("startswith" | "endswith" | "strcontains", [text, part])
                if text.ty == Ty::Text && part.ty == Ty::Text =>
            {
                let method = name.replace("with", "With").replace("str", "");
                text.then(&format!(".{method}({})", part.code), Ty::Bool)
            }
            ("replace", [text, pattern, new]) if is_text(text) && new.ty == Ty::Text => {
                // Between slashes it is a regular expression.
                pattern.literal_text().filter(|literal| {
                    !literal.is_empty() && (literal.len() == 1 || !literal.starts_with('/'))
                })?;
                text.then(&format!(".replaceAll({}, {})", pattern.code, new.code), result_type(text))
            }
            ("join", [separator, list]) if separator.ty == Ty::Text => {
                let joined = list.then(&format!(".join({})", separator.code), result_type(list));
                match (&list.ty, list.ty.list_element()) {
                    (Ty::Ref(_), _) => joined,
                    (_, Some(element)) if element.is_scalar() => joined,
                    _ => return None,
                }
            }
            ("format", [pattern, values @ ..]) => {
                Term::template(&formatted(pattern.literal_text()?, values)?, &self.formae()).ok()?
            }
            ("md5" | "sha1" | "sha256", [text]) if text.ty == Ty::Text => {
                text.then(&format!(".{name}"), Ty::Text)
            }
            ("base64encode", [text]) if is_text(text) => {
                Term::new(format!("{}.base64({})", self.formae(), text.code), result_type(text))
            }
            _ => return None,
        })
    }

    /// A function whose name begins with `cidr`.
    fn network_function(&mut self, name: &str, arguments: &[Term]) -> Translated {
        let function = name.trim_start_matches("cidr");
        if !matches!(function, "subnet" | "subnets" | "host" | "netmask") {
            return Err(no_counterpart(name));
        }
        let [prefix, rest @ ..] = arguments else { return Err(no_counterpart(name)) };
        let mut all = vec![self.coerced(prefix.clone(), &Ty::Text)?];
        for number in rest {
            all.push(self.coerced(number.clone(), &Ty::Number)?);
        }
        let network = self.import("@formae/ext/network.pkl", &["network", "network_functions"]);
        let term = if function == "subnets" {
            let code = format!("{network}.subnets({}, List({})).toListing()", all[0].code, codes(&all[1..]));
            Term::new(code, Ty::List(Ty::Text.into()))
        } else {
            Term::new(format!("{network}.{function}({})", codes(&all)), Ty::Text)
        };
        Ok(term.framed(frame_of(arguments)))
    }

    /// A function on maps in plain Pkl; `None` if the call needs a helper.
    fn map_function(&mut self, name: &str, arguments: &[Term]) -> Option<Term> {
        let (first, rest) = arguments.split_first()?;
        let element = first.ty.map_element()?;
        Some(match (name, rest) {
            ("lookup", [key, fallback]) => self.lookup(first, key, fallback)?,
            ("merge", _) => rest.iter().try_fold(first.clone(), |base, over| merged(&base, over))?,
            ("tomap", []) if element != Ty::Plain => first.clone(),
            ("length", []) => first.then(".length", Ty::Number),
            ("keys", []) => first.then(".keys.toList().sort().toListing()", Ty::List(Ty::Text.into())),
            ("values", []) => {
                let sorted =
                    ".toMap().entries.sortBy((entry) -> entry.key).map((entry) -> entry.value).toListing()";
                first.then(sorted, Ty::List(element.into()))
            }
            _ => return None,
        })
    }
}

/// The parts of a `format` whose verbs have no flags.
fn formatted(pattern: &str, values: &[Term]) -> Option<Vec<Piece>> {
    let mut pieces = Vec::new();
    let mut values = values.iter();
    let mut rest = pattern;
    let is_whole = |value: &&Term| value.ty != Ty::Text && !value.ty.is_open() && !value.frame.contains('.');
    while let Some((text, after)) = rest.split_once('%') {
        pieces.push(Piece::Text(text.to_owned()));
        pieces.push(match after.chars().next()? {
            '%' => Piece::Text("%".to_owned()),
            's' => Piece::Term(values.next().filter(|value| !value.ty.is_open())?.clone()),
            'd' => Piece::Term(values.next().filter(is_whole)?.clone()),
            _ => return None,
        });
        rest = &after[1..];
    }
    pieces.push(Piece::Text(rest.to_owned()));
    values.next().is_none().then_some(pieces)
}

/// Translates `merge` of two maps or objects into an amendment of `base`; `None` if either is of another type.
fn merged(base: &Term, over: &Term) -> Option<Term> {
    let ty = match (&base.ty, &over.ty) {
        (Ty::Object(_), Ty::Object(_)) => base.ty.or(&over.ty),
        _ => Ty::Map(base.ty.map_element()?.or(&over.ty.map_element()?).into()),
    };
    let members = match &over.form {
        Form::Entries(entries) if !over.is_named => entries_code(entries),
        _ => format!("...{}", over.operand()),
    };
    Some(Term::compound(format!("({}) {{ {members} }}", base.code), ty))
}

/// A function on lists in plain Pkl; `None` if the call needs a helper.
fn list_function(name: &str, arguments: &[Term]) -> Option<Term> {
    let are_numbers = arguments.iter().all(|argument| argument.ty == Ty::Number);
    let numbers = || Ty::List(Ty::Number.into());
    match (name, arguments) {
        ("range", [end]) if end.literal().is_some_and(serde_json::Value::is_u64) && !end.is_named => {
            return Some(Term::new(format!("IntSeq(0, {} - 1).toListing()", end.operand()), numbers()));
        }
        ("min" | "max", [_, ..]) if are_numbers => {
            return Some(Term::new(format!("List({}).{name}", codes(arguments)), Ty::Number));
        }
        ("element", [list, index])
            if matches!(list.ty, Ty::Ref(_)) && index.literal().is_some_and(|value| *value == 0) =>
        {
            return Some(list.then(".at(0)", Ty::Ref(Shape::Any)));
        }
        _ => {}
    }
    let (list, rest) = arguments.split_first()?;
    let element = list.ty.list_element()?;
    let same = Ty::List(element.clone().into());
    let is_text = matches!(element, Ty::Text | Ty::Null);
    Some(match (name, rest) {
        ("length", []) => list.then(".length", Ty::Number),
        ("tolist", []) if element != Ty::Plain => Term { ty: same, ..list.clone() },
        ("toset", []) if is_text => Term { ty: Ty::Set(element.into()), ..sorted(list) },
        ("sort", []) if is_text => list.then(".toList().sort().toListing()", same),
        ("distinct", []) if element.is_scalar() => list.then(".distinct", same),
        ("compact", []) if is_text => {
            list.then(".toList().filter((it) -> it != null && it != \"\").toListing()", same)
        }
        ("one", []) => {
            Term::compound(format!("if ({0}.isEmpty) null else {0}.toList().single", list.operand()), element)
        }
        ("contains", [item]) if element.is_plain() && item.ty.is_scalar() => {
            list.then(&format!(".toList().contains({})", item.code), Ty::Bool)
        }
        ("slice", [start, end]) if start.ty == Ty::Number && end.ty == Ty::Number => {
            list.then(&format!(".toList().sublist({}, {}).toListing()", start.code, end.code), same)
        }
        ("concat", _) => {
            let elements =
                arguments.iter().map(|argument| argument.ty.list_element()).collect::<Option<Vec<_>>>()?;
            let members =
                arguments.iter().map(|argument| format!("...{}", argument.operand())).collect::<Vec<_>>();
            Term::collection(members.join("; "), Ty::List(Ty::common(elements.iter()).into()))
        }
        ("flatten", []) => {
            let inner =
                element.list_element().filter(|inner| inner.is_scalar() || inner.map_element().is_some())?;
            list.then(".toList().flatMap((it) -> it.toList()).toListing()", Ty::List(inner.into()))
        }
        _ => return None,
    })
}

/// The distinct strings of a list, in the order of a set.
fn sorted(list: &Term) -> Term {
    let literal = match &list.form {
        Form::Items(items) if !list.is_named => {
            items.iter().map(Term::literal_text).collect::<Option<BTreeSet<_>>>()
        }
        _ => None,
    };
    literal.map_or_else(
        || list.then(".toList().distinct.sort().toListing()", list.ty.clone()),
        |texts| Term::list(texts.into_iter().map(Term::text).collect()),
    )
}
