//! The agent command `serve-mirrors NAME...`, which serves packages over HTTP. systemd starts one instance per
//! connection.

use super::{MIRRORS_DIRECTORY, PACKAGES_DIRECTORY, is_plain_name};
use crate::http::RequestHead;
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::os::fd::AsFd as _;
use std::process::ExitCode;
use std::time::Duration;

/// Size limit of a request in bytes.
const MAX_REQUEST_BYTES: u64 = 16 * 1024;

const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

crate::agent_command!("serve-mirrors" => run);

fn run(mirrors: &[OsString]) -> ExitCode {
    serve(mirrors).map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
}

/// Answers HTTP requests on standard input, which is the client's socket. Handles several requests per connection,
/// because apt pipelines its requests.
fn serve(mirrors: &[OsString]) -> io::Result<()> {
    let mut socket = &TcpStream::from(io::stdin().as_fd().try_clone_to_owned()?);
    socket.set_read_timeout(Some(IDLE_TIMEOUT))?;
    socket.set_write_timeout(Some(IDLE_TIMEOUT))?;
    socket.set_nodelay(true)?;
    let mut requests = BufReader::new(socket);
    loop {
        let request = match RequestHead::read((&mut requests).take(MAX_REQUEST_BYTES)) {
            Ok(Some(request)) if matches!(request.method.as_str(), "GET" | "HEAD") => request,
            Ok(None) => return Ok(()),
            Err(error) if error.kind() != io::ErrorKind::InvalidData => return Err(error),
            _ => return socket.write_all(response_head("400 Bad Request", 0).as_bytes()),
        };
        match open_package_file(&request.target, mirrors) {
            Some(mut file) => {
                socket.write_all(response_head("200 OK", file.metadata()?.len()).as_bytes())?;
                if request.method == "GET" {
                    io::copy(&mut file, &mut socket)?;
                }
            }
            None => socket.write_all(response_head("404 Not Found", 0).as_bytes())?,
        }
        if !request.keeps_alive {
            return Ok(());
        }
    }
}

fn open_package_file(target: &str, mirrors: &[OsString]) -> Option<File> {
    match target.split('/').collect::<Vec<_>>()[..] {
        ["", mirror, PACKAGES_DIRECTORY, file]
            if mirrors.iter().any(|served| served == mirror) && is_plain_name(file) =>
        {
            File::open(format!("{MIRRORS_DIRECTORY}{target}")).ok()
        }
        _ => None,
    }
}

fn response_head(status: &str, length: u64) -> String {
    format!(
        "HTTP/1.1 {status}\r\nContent-Type: application/octet-stream\r\nAccept-Ranges: none\r\nContent-Length: {length}\r\n\r\n"
    )
}
