//! Macros shared by the builders of the built-in resource kinds.

/// Defines `Converge::merged_with`. Each field names the method of [`Merge`](crate::model::Merge) that combines it, so
/// a new field does not compile until it is classified. The closure checks the result; the default is `validate`.
macro_rules! merge_method {
    ({ $($field:ident: $method:ident),+ $(,)? }) => {
        $crate::kinds::support::merge_method!({ $($field: $method),+ }, |merged, _host| merged.validate().map(|()| merged));
    };
    ({ $($field:ident: $method:ident),+ $(,)? }, |$merged:ident, $host:ident| $check:expr) => {
        fn merged_with(
            &self,
            other: &dyn crate::model::Resource,
            $host: &crate::model::HostView<'_>,
        ) -> Option<crate::model::Result<Box<dyn crate::model::Resource>>> {
            let other: &Self = (other as &dyn std::any::Any).downcast_ref()?;
            let mut merge = crate::model::Merge::default();
            let $merged = Self {
                $($field: merge.$method(stringify!($field), &self.$field, &other.$field)),+
            };
            let checked: crate::model::Result<Self> = merge.finish().and_then(|()| $check);
            Some(checked.map(|merged| Box::new(merged) as _))
        }
    };
}
pub(in crate::kinds) use merge_method;

/// Defines the builder methods `mode`, `owner` and `group`. The builder needs the fields `attributes` and
/// `deferred_error`.
macro_rules! attribute_methods {
    ($builder:ident) => {
        #[reference]
        impl $builder {
            /// Sets the permission bits, such as `0o640`. Unmanaged by default.
            pub fn mode<M: TryInto<Mode, Error: Into<Error>>>(mut self, mode: M) -> Self {
                self.attributes.mode = self.deferred_error.catch(mode.try_into());
                self
            }

            /// Sets the owner, by name or numeric ID. Unmanaged by default.
            pub fn owner<D>(mut self, user: impl Text<D>) -> Self {
                let user = user.as_text();
                self.attributes.owner = self.deferred_error.catch(validate_owner_or_group(user));
                self
            }

            /// Sets the group, by name or numeric ID. Unmanaged by default.
            pub fn group<D>(mut self, group: impl Text<D>) -> Self {
                let group = group.as_text();
                self.attributes.group = self.deferred_error.catch(validate_owner_or_group(group));
                self
            }
        }
    };
}
pub(in crate::kinds) use attribute_methods;

/// Defines the builder method `named_on`. The builder needs the field `names`.
macro_rules! named_on_method {
    ($builder:ident) => {
        #[reference]
        impl $builder {
            /// Sets a different name or path for hosts of the given operating system families.
            ///
            /// Every host with this resource must then declare its operating system.
            pub fn named_on(mut self, families: impl AsRef<[Family]>, name: impl Into<String>) -> Self {
                self.names = self.names.on(families, name.into());
                self
            }
        }
    };
}
pub(in crate::kinds) use named_on_method;
