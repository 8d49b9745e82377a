use super::{address_of, parse_source, print_result};
use crate::cli::error::CliError;
use crate::cli::secret_access::VARIABLES;
use crate::cli::session::OutputSettings;
use crate::secret_stores;
use std::process::ExitCode;

#[derive(Debug, clap::Args)]
pub(in crate::cli) struct GenerateArguments {
    /// Secrets, such as `age:secrets.yaml.age#database.password`
    #[arg(value_name = "SOURCE", required = true)]
    sources: Vec<String>,
    /// Number of letters and digits
    #[arg(long, value_name = "N", default_value_t = 32, value_parser = clap::value_parser!(u16).range(8..=4096))]
    length: u16,
    /// Replace existing values, instead of keeping them
    #[arg(long)]
    replace: bool,
}

pub(super) fn generate(terminal: &OutputSettings<'_>, arguments: &GenerateArguments) -> Result<ExitCode, CliError> {
    let sources = arguments
        .sources
        .iter()
        .map(|text| parse_source(text))
        .collect::<Result<Vec<_>, _>>()?;
    let addresses = sources.iter().map(address_of).collect::<Result<Vec<_>, _>>()?;
    // A closed pipe ends the program with the exit code 0, so it must not skip secrets.
    let mut printed = Ok(());
    for (source, address) in sources.iter().zip(addresses) {
        let is_new = secret_stores::generate(address, arguments.length.into(), arguments.replace, VARIABLES)
            .map_err(|reason| CliError::usage(format!("cannot generate {source}: {reason}")))?;
        printed = printed.and(print_result(
            terminal,
            source,
            if is_new { "generated" } else { "kept" },
        ));
    }
    printed.map(|()| ExitCode::SUCCESS)
}
