//! Translates strings with interpolations and directives.

use crate::Cause;
use crate::term::{Form, Gap, Piece, Term, Translated, Ty, frame_of};
use crate::translator::Translator;
use formwork_hcl::hcl::edit::expr::Expression;
use formwork_hcl::hcl::edit::template::{
    Directive, Element, ForTemplateExpr, HeredocTemplate, Strip, Template,
};
use std::slice::Iter;

/// A part of a template. The bodies of directives are spread among the other parts, since white space is stripped across
/// their borders.
enum Token<'t> {
    Text(String),
    Tag(Tag<'t>, Strip),
}

enum Tag<'t> {
    Interpolation(&'t Expression),
    If(&'t Expression),
    For(&'t ForTemplateExpr),
    Else,
    End,
}

/// Appends the tokens of a template. `indent` is the number of spaces that the parser has removed from its lines.
fn push_tokens<'t>(template: &'t Template, tokens: &mut Vec<Token<'t>>, indent: usize) {
    for element in template {
        match element {
            Element::Literal(text) => {
                let text = indented(text.value(), indent, tokens.is_empty());
                tokens.push(Token::Text(text));
            }
            Element::Interpolation(inner) => {
                tokens.push(Token::Tag(Tag::Interpolation(&inner.expr), inner.strip));
            }
            Element::Directive(directive) => match &**directive {
                Directive::If(choice) => {
                    tokens.push(Token::Tag(Tag::If(&choice.if_expr.cond_expr), choice.if_expr.strip));
                    push_tokens(&choice.if_expr.template, tokens, 0);
                    if let Some(other) = &choice.else_expr {
                        tokens.push(Token::Tag(Tag::Else, other.strip));
                        push_tokens(&other.template, tokens, 0);
                    }
                    tokens.push(Token::Tag(Tag::End, choice.endif_expr.strip));
                }
                Directive::For(repeated) => {
                    tokens.push(Token::Tag(Tag::For(&repeated.for_expr), repeated.for_expr.strip));
                    push_tokens(&repeated.for_expr.template, tokens, 0);
                    tokens.push(Token::Tag(Tag::End, repeated.endfor_expr.strip));
                }
            },
        }
    }
}

/// Removes the white space beside each `~`.
fn strip(tokens: &mut [Token<'_>]) {
    for position in 1..tokens.len() {
        match &mut tokens[position - 1..=position] {
            [Token::Text(text), Token::Tag(_, strip)] if strip.strip_start() => {
                text.truncate(text.trim_end().len());
            }
            [Token::Tag(_, strip), Token::Text(text)] if strip.strip_end() => {
                *text = text.trim_start().to_owned();
            }
            _ => {}
        }
    }
}

/// A text with spaces before each line that is not blank. Its first line counts only if it `begins_line`.
fn indented(text: &str, indent: usize, begins_line: bool) -> String {
    let lines: Vec<&str> = text.split('\n').collect();
    let line = |(index, line): (usize, &&str)| {
        // A tag follows the last line.
        let is_padded = (index > 0 || begins_line) && (!line.trim().is_empty() || index + 1 == lines.len());
        format!("{}{line}", " ".repeat(if is_padded { indent } else { 0 }))
    };
    lines.iter().enumerate().map(line).collect::<Vec<_>>().join("\n")
}

/// The tokens of a heredoc. The parser dedents only the text outside directives. Terraform dedents all text, after it has
/// applied each `~`, so the parser's work is undone first.
fn heredoc_tokens(heredoc: &HeredocTemplate) -> Vec<Token<'_>> {
    let mut whole = Vec::new();
    push_tokens(&heredoc.template, &mut whole, heredoc.indent().unwrap_or(0));
    if let Some(Token::Text(last)) = whole.last_mut() {
        last.truncate(last.trim_end_matches(' ').len());
    }
    // Each line is a token, so a `~` strips at most one line end.
    let mut tokens = Vec::new();
    for token in whole {
        match token {
            Token::Text(text) => {
                tokens.extend(text.split_inclusive('\n').map(|line| Token::Text(line.to_owned())));
            }
            tag @ Token::Tag(..) => tokens.push(tag),
        }
    }
    strip(&mut tokens);
    if heredoc.indent().is_some() {
        dedent(&mut tokens);
    }
    tokens
}

/// Removes the indentation that all lines share. Blank lines stay as they are.
fn dedent(tokens: &mut [Token<'_>]) {
    let mut least = usize::MAX;
    let mut lines = Vec::new();
    let mut begins_line = true;
    for token in tokens {
        let is_first = begins_line;
        begins_line = matches!(&*token, Token::Text(text) if text.ends_with('\n'));
        match token {
            Token::Text(text) if is_first && !(begins_line && text.trim().is_empty()) => {
                least = least.min(text.chars().take_while(|letter| letter.is_whitespace()).count());
                lines.push(text);
            }
            Token::Tag(..) if is_first => least = 0,
            _ => {}
        }
    }
    for line in lines {
        *line = line.chars().skip(least).collect();
    }
}

impl Translator<'_> {
    /// Translates a quoted string with interpolations or directives.
    pub(crate) fn quoted(&mut self, template: &Template) -> Translated {
        // A lone interpolation keeps its type.
        if let [Element::Interpolation(only)] = template.iter().collect::<Vec<_>>()[..] {
            return self.term(&only.expr);
        }
        let mut tokens = Vec::new();
        push_tokens(template, &mut tokens, 0);
        strip(&mut tokens);
        Ok(self.block(&mut tokens.iter())?.0)
    }

    pub(crate) fn heredoc(&mut self, heredoc: &HeredocTemplate) -> Translated {
        Ok(self.block(&mut heredoc_tokens(heredoc).iter())?.0)
    }

    /// Translates tokens into one string, up to the end of the current directive or of all tokens. Also returns whether
    /// an `else` ended it.
    fn block(&mut self, tokens: &mut Iter<'_, Token<'_>>) -> Translated<(Term, bool)> {
        let mut pieces = Vec::new();
        let has_else = loop {
            let term = match tokens.next() {
                None | Some(Token::Tag(Tag::End, _)) => break false,
                Some(Token::Tag(Tag::Else, _)) => break true,
                Some(Token::Text(text)) => Term::text(text),
                Some(Token::Tag(Tag::Interpolation(expression), _)) => self.interpolated(expression)?,
                Some(Token::Tag(Tag::If(condition), _)) => self.if_directive(condition, tokens)?,
                Some(Token::Tag(Tag::For(head), _)) => self.for_directive(head, tokens)?,
            };
            let literal = if term.is_named { None } else { term.literal_text() };
            match (literal, pieces.last_mut()) {
                (Some(text), Some(Piece::Text(before))) => before.push_str(text),
                (Some(text), _) => pieces.push(Piece::Text(text.to_owned())),
                (None, _) => pieces.push(Piece::Term(term.clone())),
            }
        };
        let term =
            Term::template(&pieces, &self.formae()).map_err(|gap| Gap { cause: Cause::Template, ..gap })?;
        self.withheld.check_template(&term)?;
        Ok((term, has_else))
    }

    /// An expression as a part of a string. Null is an error there, on which `try` relies, but Pkl would print it.
    fn interpolated(&mut self, expression: &Expression) -> Translated {
        let term = self.term(expression)?;
        if term.ty.is_open() {
            let ty = if term.ty.is_plain() { Ty::Text } else { Ty::Mixed };
            return Ok(self.unary_helper("piece", &term, ty));
        }
        let may_be_null = self.reads.null && term.ty.is_scalar() && matches!(term.form, Form::Computed);
        Ok(if may_be_null { term.then("!!", term.ty.clone()).framed(&term.frame) } else { term })
    }

    /// Translates `%{ if }`, and consumes the tokens up to its `endif`.
    fn if_directive(&mut self, condition: &Expression, tokens: &mut Iter<'_, Token<'_>>) -> Translated {
        let condition = self.typed(condition, &Ty::Bool)?;
        let (yes, has_else) = self.block(tokens)?;
        let no = if has_else { self.block(tokens)?.0 } else { Term::text("") };
        let code = format!("if ({}) {} else {}", condition.code, yes.code, no.code);
        Ok(Term::compound(code, yes.ty.or(&no.ty)).framed(frame_of([&yes, &no])))
    }

    /// Translates `%{ for }` into a joined listing, and consumes the tokens up to its `endfor`.
    fn for_directive(&mut self, head: &ForTemplateExpr, tokens: &mut Iter<'_, Token<'_>>) -> Translated {
        let over = self.term(&head.collection_expr)?;
        let key = head.key_var.as_ref().map(|name| name.as_str());
        let value = head.value_var.as_str();
        let generator = self.generator(&over, key.unwrap_or("item_key"), value, true)?;
        let (body, _) = self.binding(generator.bound(key, value), |this| this.block(tokens))?;
        let parts = format!("new Listing {{ {} {{ {} }} }}", generator.head(&body.code), body.code);
        // Pkl's `join` would print a reference as an object.
        let code = if body.ty.is_plain() {
            format!("{parts}.join(\"\")")
        } else {
            format!("{}.join(\"\", List({parts}))", self.hcl())
        };
        Ok(Term::new(code, body.ty.clone()).framed(body.frame))
    }
}
