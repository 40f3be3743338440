//! Translates calls into those of `@formae/ext/hcl.pkl`, which converts its arguments as Terraform does.

use crate::Cause;
use crate::expressions::needs_value;
use crate::shape::Shape;
use crate::term::{Form, Gap, Term, Translated, Ty, codes, frame_of};
use crate::translator::Translator;

/// The values that a parameter takes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Parameter {
    /// A value without references.
    Known,
    /// A collection whose elements may be references or resources.
    Collection,
    /// Such a collection, a reference, or any other value.
    Deferred,
}

/// The type of a result, if no argument is a reference.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ResultType {
    Text,
    Number,
    Bool,
    Texts,
    Numbers,
    /// A value of any type.
    Anything,
    /// A list of such values.
    Rows,
    /// An element of the first argument.
    Element,
    /// A list of the first argument's elements.
    Elements,
    /// Like `Elements`, after their conversion to one type.
    Unified,
    /// The result of a function that has its own rule.
    Special,
}

struct Signature {
    parameters: &'static [Parameter],
    /// Whether the last parameter takes any number of arguments. The helper gets them as one list.
    is_variadic: bool,
    result_type: ResultType,
}

/// The signature of the helper for a Terraform function; `None` if there is no helper.
fn signature(name: &str) -> Option<Signature> {
    use Parameter::{Collection, Deferred, Known};
    let fixed = |parameters: &'static [Parameter], result_type| Signature {
        parameters,
        is_variadic: false,
        result_type,
    };
    let variadic = |parameters: &'static [Parameter], result_type| Signature {
        parameters,
        is_variadic: true,
        result_type,
    };
    Some(match name {
        "abs" | "ceil" | "floor" | "signum" | "sum" | "tonumber" => fixed(&[Known], ResultType::Number),
        "index" | "log" | "parseint" | "pow" => fixed(&[Known, Known], ResultType::Number),
        "max" | "min" => variadic(&[Known], ResultType::Number),
        "length" => fixed(&[Collection], ResultType::Number),
        "alltrue" | "anytrue" | "tobool" => fixed(&[Known], ResultType::Bool),
        "contains" | "endswith" | "startswith" | "strcontains" => fixed(&[Known, Known], ResultType::Bool),
        "base64decode" | "base64sha256" | "basename" | "dirname" | "strrev" | "title" | "yamlencode" => {
            fixed(&[Known], ResultType::Text)
        }
        "base64encode" | "chomp" | "jsonencode" | "lower" | "md5" | "sha1" | "sha256" | "tostring"
        | "trimspace" | "upper" | "urlencode" => fixed(&[Deferred], ResultType::Text),
        "trim" => fixed(&[Known, Known], ResultType::Text),
        "trimprefix" | "trimsuffix" => fixed(&[Deferred, Known], ResultType::Text),
        "indent" => fixed(&[Known, Deferred], ResultType::Text),
        "substr" => fixed(&[Deferred, Known, Known], ResultType::Text),
        "replace" => fixed(&[Deferred, Known, Deferred], ResultType::Text),
        "format" | "join" => variadic(&[Known, Deferred], ResultType::Text),
        "split" => fixed(&[Known, Deferred], ResultType::Texts),
        "sort" => fixed(&[Deferred], ResultType::Texts),
        "compact" => fixed(&[Known], ResultType::Texts),
        "keys" => fixed(&[Collection], ResultType::Texts),
        "range" => variadic(&[Known], ResultType::Numbers),
        "jsondecode" => fixed(&[Deferred], ResultType::Anything),
        "transpose" | "yamldecode" => fixed(&[Known], ResultType::Anything),
        "regex" => fixed(&[Known, Deferred], ResultType::Anything),
        "csvdecode" => fixed(&[Known], ResultType::Rows),
        "regexall" => fixed(&[Known, Known], ResultType::Rows),
        "one" => fixed(&[Deferred], ResultType::Element),
        "element" => fixed(&[Deferred, Known], ResultType::Element),
        "reverse" | "values" => fixed(&[Collection], ResultType::Elements),
        "slice" => fixed(&[Deferred, Known, Known], ResultType::Elements),
        "matchkeys" => fixed(&[Collection, Known, Known], ResultType::Elements),
        "distinct" => fixed(&[Known], ResultType::Unified),
        "tolist" => fixed(&[Deferred], ResultType::Unified),
        "toset" => fixed(&[Known], ResultType::Special),
        "flatten" | "tomap" => fixed(&[Deferred], ResultType::Special),
        "chunklist" => fixed(&[Collection, Known], ResultType::Special),
        "setsubtract" => fixed(&[Known, Known], ResultType::Special),
        "zipmap" => fixed(&[Known, Collection], ResultType::Special),
        "lookup" => fixed(&[Deferred, Known, Deferred], ResultType::Special),
        "setintersection" | "setunion" => variadic(&[Known], ResultType::Special),
        "coalescelist" | "merge" | "setproduct" => variadic(&[Collection], ResultType::Special),
        "coalesce" | "concat" => variadic(&[Deferred], ResultType::Special),
        "formatlist" => variadic(&[Known, Deferred], ResultType::Special),
        _ => return None,
    })
}

/// The gap of a function that has no translation, or none for these arguments.
pub(crate) fn no_counterpart(name: &str) -> Gap {
    let reason = match name {
        "bcrypt" | "plantimestamp" | "timestamp" | "uuid" => {
            format!("the function `{name}` gives another value each time")
        }
        _ => format!("this use of the function `{name}` has no counterpart in Pkl"),
    };
    Gap::because(Cause::Function, reason)
}

impl Translator<'_> {
    /// The symbol of the module with the helpers.
    pub(crate) fn hcl(&mut self) -> String {
        self.import("@formae/ext/hcl.pkl", &["hcl", "hcl_functions"])
    }

    /// A call of a helper with one argument. The result reveals as much text as the argument does.
    pub(crate) fn unary_helper(&mut self, helper: &str, term: &Term, ty: Ty) -> Term {
        Term::new(format!("{}.{helper}({})", self.hcl(), term.code), ty).framed(&term.frame)
    }

    /// A call of a helper. With `expands`, the last argument is a list of further arguments.
    pub(crate) fn helper(&mut self, name: &str, arguments: &[Term], expands: bool) -> Translated {
        let Signature { parameters, is_variadic, result_type } =
            signature(name).ok_or_else(|| no_counterpart(name))?;
        // The number of parameters that take exactly one argument.
        let single = parameters.len() - usize::from(is_variadic);
        let has_count = if is_variadic {
            arguments.len() >= single + usize::from(expands)
        } else {
            !expands && arguments.len() == single
        };
        if !has_count {
            return Err(no_counterpart(name));
        }
        let mut types: Vec<Ty> = arguments.iter().map(|argument| argument.ty.clone()).collect();
        if expands && let Some(last) = types.last_mut() {
            if matches!(last, Ty::Ref(_)) {
                return Err(needs_value());
            }
            *last = last.element();
        }
        for (position, ty) in types.iter().enumerate() {
            check_argument(parameters[position.min(parameters.len() - 1)], ty)?;
        }
        let ty = result(name, result_type, &types)?;
        if result_type == ResultType::Text && !types.iter().all(Ty::is_value) {
            return Err(Gap::new("it uses a whole resource or module as a value"));
        }
        let mut codes: Vec<String> =
            arguments[..single].iter().map(|argument| argument.code.clone()).collect();
        if is_variadic {
            codes.push(packed(&arguments[single..], expands));
        }
        let helper = if name == "flatten" && matches!(ty, Ty::Ref(_)) { "flattenReferences" } else { name };
        let gives_null =
            matches!(result_type, ResultType::Anything | ResultType::Element) || name == "lookup";
        self.reads.null |= gives_null || result_type == ResultType::Rows;
        let frame = match name {
            // A position or a width is no part of the result.
            "element" | "one" | "values" => arguments[0].element_frame(),
            "slice" | "substr" => arguments[0].frame.clone(),
            "indent" | "regex" => arguments[1].frame.clone(),
            _ => frame_of(arguments),
        };
        let term = Term::new(format!("{}.{helper}({})", self.hcl(), codes.join(", ")), ty).framed(frame);
        // The conversions, such as `tolist`, pass null on.
        Ok(if gives_null || name.starts_with("to") { term } else { Term { form: Form::Present, ..term } })
    }
}

/// The code of one list with the arguments of a variadic parameter.
fn packed(arguments: &[Term], expands: bool) -> String {
    let list = |terms: &[Term]| format!("List({})", codes(terms));
    match arguments {
        [only] if expands => only.code.clone(),
        [before @ .., last] if expands => format!("{} + {}.toList()", list(before), last.operand()),
        _ => list(arguments),
    }
}

/// Fails unless a parameter accepts an argument of this type.
fn check_argument(parameter: Parameter, ty: &Ty) -> Translated<()> {
    let is_taken = match (parameter, ty) {
        (_, Ty::Unusable | Ty::Declared(_)) => {
            return Err(Gap::new("it uses a whole resource or module as a value"));
        }
        (Parameter::Known, _) => ty.is_plain(),
        (Parameter::Collection, _) => !matches!(ty, Ty::Ref(_)),
        (Parameter::Deferred, _) => true,
    };
    if is_taken { Ok(()) } else { Err(needs_value()) }
}

/// The type of a call's result.
fn result(name: &str, result_type: ResultType, types: &[Ty]) -> Translated<Ty> {
    let list = |element: Ty| Ty::List(element.into());
    let is_plain = types.iter().all(Ty::is_plain);
    let first = types.first().cloned().unwrap_or(Ty::Null);
    Ok(match result_type {
        ResultType::Number => Ty::Number,
        ResultType::Bool => Ty::Bool,
        ResultType::Numbers => list(Ty::Number),
        ResultType::Rows => list(Ty::Plain),
        ResultType::Text if is_plain => Ty::Text,
        ResultType::Texts if is_plain || name == "keys" => list(Ty::Text),
        ResultType::Anything if is_plain => Ty::Plain,
        // The helper gives a plain value or a reference, as the argument turns out to be.
        ResultType::Text | ResultType::Texts | ResultType::Anything if !types.iter().any(has_reference) => {
            Ty::Mixed
        }
        ResultType::Text => Ty::Ref(Shape::Text),
        ResultType::Texts => Ty::Ref(Shape::List(Shape::Text.into())),
        ResultType::Anything => Ty::Ref(Shape::Any),
        ResultType::Element => first.element(),
        ResultType::Elements | ResultType::Unified => match &first {
            Ty::Mixed => Ty::Mixed,
            Ty::Ref(shape) => Ty::Ref(Shape::List(shape.element().into())),
            _ => list(first.element()),
        },
        ResultType::Special => return special_result(name, types),
    })
}

/// Whether a type has a part that is certainly a reference.
fn has_reference(ty: &Ty) -> bool {
    ty.any(|part| matches!(part, Ty::Ref(_)))
}

/// The result type of a function that has its own rule.
fn special_result(name: &str, types: &[Ty]) -> Translated<Ty> {
    let list = |element: Ty| Ty::List(element.into());
    let element = Ty::common(types.iter().map(Ty::element).collect::<Vec<_>>().iter());
    let has_top_reference = types.iter().any(|ty| matches!(ty, Ty::Ref(_)));
    let may_have_reference = has_top_reference || types.contains(&Ty::Mixed);
    Ok(match (name, types) {
        ("toset" | "setintersection" | "setsubtract" | "setunion", _) => Ty::Set(element.into()),
        ("chunklist", [whole, _]) => list(list(whole.element())),
        ("setproduct", _) => list(list(element)),
        ("zipmap", [_, values]) => Ty::Map(values.element().into()),
        ("lookup", [Ty::Ref(shape), ..]) => Ty::Ref(shape.element()),
        ("lookup", [map, _, fallback]) => map.element().or(fallback),
        ("tomap", [only @ (Ty::Ref(_) | Ty::Mixed)]) => only.clone(),
        ("merge", _)
            if types.iter().all(|ty| matches!(ty, Ty::Object(_) | Ty::Null)) && !types.is_empty() =>
        {
            Ty::common(types.iter())
        }
        ("merge" | "tomap", _) => Ty::Map(element.into()),
        ("coalesce", [before @ .., _]) if before.iter().any(|ty| matches!(ty, Ty::Ref(_) | Ty::Mixed)) => {
            return Err(needs_value());
        }
        ("coalesce", _) => Ty::common(types.iter()),
        ("concat", _) if has_top_reference => Ty::Ref(Shape::List(Shape::Any.into())),
        ("concat", _) if may_have_reference => Ty::Mixed,
        ("coalescelist" | "concat", _) => list(element),
        ("flatten", [whole]) => flattened(whole),
        // The number of results must be known.
        ("formatlist", _) if types.iter().any(may_be_list) => return Err(needs_value()),
        ("formatlist", _) => list(if types.iter().all(Ty::is_plain) { Ty::Text } else { Ty::Mixed }),
        _ => return Err(no_counterpart(name)),
    })
}

/// Whether a value may be a reference to a list.
fn may_be_list(ty: &Ty) -> bool {
    matches!(ty, Ty::Mixed | Ty::Ref(Shape::Any | Shape::List(_) | Shape::Set(_)))
}

/// The result type of `flatten`. It is a reference if an innermost element may be a reference to a list.
fn flattened(whole: &Ty) -> Ty {
    let mut leaf = whole.clone();
    while let Some(inner) = leaf.list_element() {
        leaf = inner;
    }
    if may_be_list(&leaf) { Ty::Ref(Shape::List(Shape::Any.into())) } else { Ty::List(leaf.into()) }
}
