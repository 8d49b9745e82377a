//! Private keys, certificates and trusted authorities.

mod ca_certificate;
mod certificate;
mod certificate_request;
mod openssl;
mod private_key;

pub use ca_certificate::{CaCertificate, CaCertificateBuilder, ca_certificate};
pub use certificate::{Certificate, CertificateBuilder, certificate};
pub use certificate_request::{CertificateRequest, CertificateRequestBuilder, certificate_request};
pub use private_key::{PrivateKey, PrivateKeyBuilder, private_key};
