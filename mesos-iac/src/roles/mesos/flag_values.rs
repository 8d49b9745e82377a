//! Implementations of `FlagValue` for the attributes, resources and roles of agents.

use super::{Attributes, GrammarError, Resources, RoleName};
use crate::roles::flags::{FlagValue, Form, Written};

fn text_or_error(check: Result<(), GrammarError>, text: impl ToString) -> Written {
    match check {
        Ok(()) => Written::Text(text.to_string()),
        Err(error) => Written::Wrong(error.to_string()),
    }
}

impl FlagValue for Attributes {
    const FORM: Form = Form::Attributes;

    fn written(&self) -> Written {
        text_or_error(self.check(), self)
    }
}

impl FlagValue for Resources {
    const FORM: Form = Form::Resources;

    fn written(&self) -> Written {
        text_or_error(self.check(), self)
    }
}

impl FlagValue for RoleName {
    const FORM: Form = Form::Role;

    fn written(&self) -> Written {
        Written::Text(self.as_str().to_owned())
    }
}
