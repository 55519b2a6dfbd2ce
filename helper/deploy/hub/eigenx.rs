//! `provider = "eigenx"` for a Confidential Data Hub of your own build: the helper in the guest's
//! image opens the secret.
//!
//! Put this file into `confidential-data-hub/kms/src/plugins` of guest-components, and these lines
//! into `mod.rs` beside it:
//!
//! ```text
//! pub mod eigenx;
//!
//! // in `enum VaultProvider`
//!     #[strum(ascii_case_insensitive)]
//!     Eigenx,
//!
//! // in the `match` of `new_getter`
//!         VaultProvider::Eigenx => Ok(Box::new(eigenx::Helper) as Box<dyn Getter>),
//! ```

use std::io::{Error as IoError, Write};
use std::process::{Command, Output, Stdio};

use async_trait::async_trait;
use serde_json::{json, Value};

use crate::{Annotations, Error, Getter, Result};

/// Where `eigenx-tee image add-helper` puts it.
const PROGRAM: &str = "/usr/local/lib/eigenx-tee/helper.mjs";

pub struct Helper;

#[async_trait]
impl Getter for Helper {
    /// The attested initdata decides which app and operators are used, so nothing but the name of
    /// the secret is passed on. The helper refuses the mnemonic's name.
    async fn get_secret(&self, name: &str, annotations: &Annotations) -> Result<Vec<u8>> {
        let name = secret_name(name, annotations);
        let request = json!({ "key": name }).to_string();
        // The operators may take seconds, and the CDH has other callers.
        let output = tokio::task::spawn_blocking(move || run(&request))
            .await
            .map_err(|error| refused(name, &error.to_string()))?
            .map_err(|error| refused(name, &error.to_string()))?;
        if output.status.success() {
            return Ok(output.stdout);
        }
        Err(refused(name, &String::from_utf8_lossy(&output.stderr)))
    }
}

/// In an envelope of eigenx-kms-go, `name` is the app, and `annotations.key` is the secret.
fn secret_name<'a>(name: &'a str, annotations: &'a Annotations) -> &'a str {
    annotations.get("key").and_then(Value::as_str).unwrap_or(name)
}

fn run(request: &str) -> std::result::Result<Output, IoError> {
    let mut helper = Command::new("node")
        .args([PROGRAM, "unseal"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()?;
    if let Some(mut stdin) = helper.stdin.take() {
        stdin.write_all(request.as_bytes())?;
    }
    helper.wait_with_output()
}

fn refused(name: &str, reason: &str) -> Error {
    Error::KbsClientError(format!("eigenx-tee did not give {name}: {}", reason.trim()))
}
