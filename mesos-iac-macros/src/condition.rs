//! Converts `when = …` expressions to code that builds a `Condition`. An expression combines fields of the attribute
//! struct with `!`, `&&`, `||`, `==` and `!=`.

use crate::errors::Errors;
use proc_macro2::TokenStream;
use quote::{quote, quote_spanned};
use syn::spanned::Spanned as _;
use syn::{
    BinOp, Block, Expr, ExprBinary, ExprBlock, ExprLit, ExprParen, ExprPath, ExprUnary, Ident, Lit, Stmt, Type, UnOp,
};

const UNSUPPORTED_CONDITION_MESSAGE: &str = "unsupported condition: expected fields of the attribute struct or of `self` with `!`, `&&`, `||`, `==`, `!=` \
                       and parentheses; put any other expression in braces: `{ … }`";

/// Generates a helper trait that converts a `bool` attribute to a condition, as in `when = is_master`. If the attribute
/// is not a `bool`, the compiler shows the trait's custom error message.
pub(crate) fn generate_helper_trait() -> TokenStream {
    quote! {
        #[diagnostic::on_unimplemented(
            message = "`when` requires a condition, but `{Self}` is not one",
            label = "this attribute isn't a `bool`",
            note = "compare it with a value: `when = field == value`"
        )]
        #[allow(dead_code)]
        trait __MesosIacFlag {
            fn condition(self) -> ::mesos_iac::Condition;
        }

        #[diagnostic::do_not_recommend]
        impl __MesosIacFlag for ::mesos_iac::Key<::core::primitive::bool> {
            fn condition(self) -> ::mesos_iac::Condition {
                ::core::convert::From::from(self)
            }
        }
    }
}

/// Converts the expression in `when = …` to a `Condition`.
pub(crate) fn convert(expr: &Expr, attributes: Option<&Type>, errors: &mut Errors) -> TokenStream {
    ConditionConverter { attributes, errors }.convert_expr(expr)
}

struct ConditionConverter<'a> {
    attributes: Option<&'a Type>,
    errors: &'a mut Errors,
}

impl ConditionConverter<'_> {
    fn convert_expr(&mut self, expr: &Expr) -> TokenStream {
        match expr {
            Expr::Paren(ExprParen { expr, .. }) => self.convert_expr(expr),
            // Unwrap the invisible group that `macro_rules!` puts around an expression.
            Expr::Group(group) => self.convert_expr(&group.expr),
            Expr::Unary(ExprUnary {
                op: UnOp::Not(not),
                expr,
                ..
            }) => {
                let inner = self.convert_expr(expr);
                quote_spanned!(not.span=> ::core::ops::Not::not(#inner))
            }
            _ if starts_with_self(expr) => generate_conversion(&quote!(#expr)),
            Expr::Binary(binary) => self.convert_binary(binary),
            Expr::Path(path) => match field_name(path) {
                Some(field) => {
                    let key = self.generate_key_path(field);
                    quote_spanned!(field.span()=> __MesosIacFlag::condition(#key))
                }
                None => self.reject_expr(expr),
            },
            Expr::Block(ExprBlock {
                attrs,
                label: None,
                block,
            }) if attrs.is_empty() => {
                let inner = single_expression(block);
                let condition = inner.map_or_else(|| quote!(#block), |expr| quote!(#expr));
                generate_conversion(&condition)
            }
            _ => self.reject_expr(expr),
        }
    }

    fn convert_binary(&mut self, binary: &ExprBinary) -> TokenStream {
        let ExprBinary { left, op, right, .. } = binary;
        let operator = match op {
            BinOp::And(_) => quote_spanned!(op.span()=> ::core::ops::BitAnd::bitand),
            BinOp::Or(_) => quote_spanned!(op.span()=> ::core::ops::BitOr::bitor),
            BinOp::Eq(_) | BinOp::Ne(_) => return self.convert_comparison(left, op, right),
            _ => {
                self.errors.add(op, UNSUPPORTED_CONDITION_MESSAGE);
                return generate_stub();
            }
        };
        let (left, right) = (self.convert_expr(left), self.convert_expr(right));
        quote!(#operator(#left, #right))
    }

    fn convert_comparison(&mut self, left: &Expr, op: &BinOp, right: &Expr) -> TokenStream {
        let field = match left {
            Expr::Path(path) => field_name(path),
            _ => None,
        };
        let Some(field) = field else {
            let message = "invalid comparison: expected a field of the attribute struct on the left";
            self.errors.add(left, message);
            return generate_stub();
        };
        let key = self.generate_key_path(field);
        let equals = quote_spanned!(op.span()=> #key.is(#right));
        if matches!(op, BinOp::Ne(_)) {
            quote_spanned!(op.span()=> ::core::ops::Not::not(#equals))
        } else {
            equals
        }
    }

    /// Generates the path to the `Key` constant of `field`. The path ends in the constant's hidden alias (`is_master`
    /// instead of `IS_MASTER`), so that compiler errors show the name that the user wrote.
    fn generate_key_path(&mut self, field: &Ident) -> TokenStream {
        if let Some(attributes) = self.attributes {
            quote_spanned!(field.span()=> <#attributes>::#field)
        } else {
            let message = format!("unknown field `{field}`: add the attribute struct: `#[role(…, attributes = Lab)]`");
            self.errors.add(field, message);
            generate_stub()
        }
    }

    fn reject_expr(&mut self, expr: &Expr) -> TokenStream {
        let message = match expr {
            Expr::Lit(ExprLit { lit: Lit::Bool(_), .. }) => {
                "constant condition: remove `when`, or the whole line if the condition is `false`"
            }
            _ => UNSUPPORTED_CONDITION_MESSAGE,
        };
        self.errors.add(expr, message);
        generate_stub()
    }
}

/// Returns whether an expression is a field or a method call of the role, or a comparison with one on its left.
fn starts_with_self(expr: &Expr) -> bool {
    match expr {
        Expr::Path(path) => path.path.is_ident("self"),
        Expr::Field(field) => starts_with_self(&field.base),
        Expr::MethodCall(call) => starts_with_self(&call.receiver),
        // Rust evaluates such a pair, so that `self.a.is_some() && self.a.unwrap() > 1` stops after its left side.
        Expr::Binary(binary) if matches!(binary.op, BinOp::And(_) | BinOp::Or(_)) => {
            starts_with_self(&binary.left) && starts_with_self(&binary.right)
        }
        Expr::Binary(binary) => starts_with_self(&binary.left),
        Expr::Unary(unary) => starts_with_self(&unary.expr),
        Expr::Index(index) => starts_with_self(&index.expr),
        _ => false,
    }
}

/// Converts Rust code that returns a `bool`, a `Key<bool>` or a `Condition`.
fn generate_conversion(code: &TokenStream) -> TokenStream {
    let condition = quote_spanned!(code.span()=> ::core::convert::Into::<::mesos_iac::Condition>::into(#code));
    quote!(#condition.written_as(::core::stringify!(#code)))
}

/// Generates placeholder tokens for an invalid condition. The placeholder is never compiled, because the macro emits an
/// error instead of the normal expansion.
fn generate_stub() -> TokenStream {
    quote!(())
}

fn field_name(path: &ExprPath) -> Option<&Ident> {
    if path.qself.is_some() || !path.attrs.is_empty() {
        return None;
    }
    path.path.get_ident()
}

fn single_expression(block: &Block) -> Option<&Expr> {
    match block.stmts.as_slice() {
        [Stmt::Expr(expr, None)] => Some(expr),
        _ => None,
    }
}
