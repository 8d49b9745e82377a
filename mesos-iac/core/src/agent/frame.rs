use crate::model::MOST_BYTES;
use std::fmt;
use std::io::Read;

/// Size limit of a JSON frame in bytes. The limit is ample: a catalog with thousands of resources takes only a few MiB,
/// because large texts are sent separately as blobs.
pub const MOST_JSON: usize = 32 * 1024 * 1024;

/// Size limit of a blob in bytes. Equals the base64-encoded size of the largest file that a definition can declare.
#[expect(clippy::cast_possible_truncation, reason = "64 MiB fit into every usize")]
const MAX_BLOB_BYTES: usize = (MOST_BYTES as usize).div_ceil(3) * 4;

/// Size of a frame header in bytes. The header contains the length and the type of the frame.
const HEADER_SIZE: usize = 5;

/// Type of a frame with compressed JSON. Only the controller sends such frames.
const DEFLATED_JSON: u8 = b'D';

/// A unit of data that the controller and the agent exchange. Each frame starts with a header: a four-byte big-endian
/// length, followed by a one-byte type.
#[derive(Clone, PartialEq, Eq)]
pub enum Frame {
    /// A JSON message in serde's externally tagged enum format.
    Json(Vec<u8>),
    /// Raw bytes. Before a run, a blob carries a large text, which the catalog refers to by its SHA-256 digest. During
    /// a run, blobs transfer files: the agent requests a file in one blob, and the controller sends the file's parts in
    /// further blobs.
    Blob(Vec<u8>),
}

// Shows only the length, because a frame may contain secrets.
impl fmt::Debug for Frame {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Json(bytes) => write!(f, "Json({} bytes)", bytes.len()),
            Self::Blob(bytes) => write!(f, "Blob({} bytes)", bytes.len()),
        }
    }
}

/// An error in encoding, decoding or transferring a frame.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    /// The frame is longer than the limit, or its header declares such a length.
    #[error("frame too long: {length} bytes, expected at most {most}")]
    TooLong {
        /// Length of the frame in bytes.
        length: usize,
        /// Limit in bytes.
        most: usize,
    },
    /// The header has an unknown frame type.
    #[error("unknown frame type {0:#04x}")]
    Sort(u8),
    /// The stream ended in the middle of a frame.
    #[error("incomplete frame: the stream ended")]
    Truncated,
    /// An I/O error occurred on the stream.
    #[error("cannot transfer a frame: {0}")]
    Io(String),
}

/// Encodes a frame.
///
/// # Errors
/// The frame is too long.
pub fn encode(frame: &Frame) -> Result<Vec<u8>, FrameError> {
    let (frame_type, bytes, most) = match frame {
        Frame::Json(bytes) => (b'J', bytes, MOST_JSON),
        Frame::Blob(bytes) => (b'B', bytes, MAX_BLOB_BYTES),
    };
    let too_long = FrameError::TooLong {
        length: bytes.len(),
        most,
    };
    if bytes.len() > most {
        return Err(too_long);
    }
    let length = u32::try_from(bytes.len()).map_err(|_| too_long)?;
    let mut encoded = Vec::with_capacity(HEADER_SIZE + bytes.len());
    encoded.extend_from_slice(&length.to_be_bytes());
    encoded.push(frame_type);
    encoded.extend_from_slice(bytes);
    Ok(encoded)
}

/// Decodes a header into a pair: whether the frame is JSON, and the length of the frame.
///
/// # Errors
/// The length exceeds the limit, or the type is unknown. Both are checked before any memory is allocated for the frame.
pub fn decode_header(header: [u8; HEADER_SIZE]) -> Result<(bool, usize), FrameError> {
    let [a, b, c, d, frame_type] = header;
    let length = u32::from_be_bytes([a, b, c, d]) as usize;
    let most = match frame_type {
        b'J' => MOST_JSON,
        b'B' => MAX_BLOB_BYTES,
        other => return Err(FrameError::Sort(other)),
    };
    if length > most {
        return Err(FrameError::TooLong { length, most });
    }
    Ok((frame_type == b'J', length))
}

/// Compresses the JSON in encoded frames. A request that exceeds the first window of TCP costs further round trips.
/// Passes each large blob to `withhold` instead, because the agent asks for it only if the host lacks it.
#[cfg(feature = "controller")]
pub(crate) fn deflate_frames(mut frames: &[u8], mut withhold: impl FnMut(Vec<u8>)) -> Result<Vec<u8>, FrameError> {
    const MIN_BYTES: usize = 4096;
    /// Size at which a blob takes longer to send than the agent takes to ask for it.
    const MIN_WITHHELD_BYTES: usize = 128 << 10;
    let mut encoded = Vec::new();
    while let Some(frame) = Frame::read(&mut frames)? {
        match frame {
            Frame::Json(json) if json.len() >= MIN_BYTES => {
                let mut deflated = encode(&Frame::Json(miniz_oxide::deflate::compress_to_vec(&json, 1)))?;
                deflated[4] = DEFLATED_JSON;
                encoded.extend(deflated);
            }
            Frame::Blob(bytes) if bytes.len() >= MIN_WITHHELD_BYTES => withhold(bytes),
            frame => encoded.extend(encode(&frame)?),
        }
    }
    Ok(encoded)
}

impl Frame {
    /// Reads the next frame. Returns `None` at the end of the stream.
    ///
    /// # Errors
    /// The frame is invalid, an I/O error occurs, or the stream ends in the middle of the frame.
    pub fn read(stream: &mut impl Read) -> Result<Option<Self>, FrameError> {
        let mut header = [0; HEADER_SIZE];
        if read_fully(stream, &mut header)? == 0 {
            return Ok(None);
        }
        let is_deflated = header[4] == DEFLATED_JSON;
        if is_deflated {
            header[4] = b'J';
        }
        let (is_json, length) = decode_header(header)?;
        // Do not allocate `length` bytes in advance, because an invalid header could claim a huge length. Let the
        // buffer grow as the bytes arrive.
        let mut bytes = Vec::new();
        stream
            .take(length as u64)
            .read_to_end(&mut bytes)
            .map_err(|e| FrameError::Io(e.to_string()))?;
        if bytes.len() < length {
            return Err(FrameError::Truncated);
        }
        if is_deflated {
            bytes = miniz_oxide::inflate::decompress_to_vec_with_limit(&bytes, MOST_JSON)
                .map_err(|error| FrameError::Io(error.to_string()))?;
        }
        Ok(Some(if is_json { Self::Json(bytes) } else { Self::Blob(bytes) }))
    }
}

/// Fills the buffer and returns its length, or returns 0 if the stream ends before the first byte.
fn read_fully(stream: &mut impl Read, buffer: &mut [u8]) -> Result<usize, FrameError> {
    let mut filled = 0;
    while filled < buffer.len() {
        match stream.read(&mut buffer[filled..]) {
            Ok(0) if filled == 0 => return Ok(0),
            Ok(0) => return Err(FrameError::Truncated),
            Ok(count) => filled += count,
            Err(error) if error.kind() == std::io::ErrorKind::Interrupted => {}
            Err(error) => return Err(FrameError::Io(error.to_string())),
        }
    }
    Ok(filled)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_round_trip() {
        let frames = [
            Frame::Json(b"{}".to_vec()),
            Frame::Blob(vec![0; 70_000]),
            Frame::Json(Vec::new()),
        ];
        let bytes: Vec<u8> = frames.iter().flat_map(|frame| encode(frame).unwrap()).collect();
        let mut stream = bytes.as_slice();
        for frame in frames {
            assert_eq!(Frame::read(&mut stream).unwrap(), Some(frame));
        }
        assert_eq!(Frame::read(&mut stream).unwrap(), None);
    }

    #[test]
    fn largest_file_fits_into_a_frame() {
        let bytes = vec![0xff; usize::try_from(MOST_BYTES).unwrap()];
        let json = serde_json::to_value(crate::model::Content::bytes(&bytes)).unwrap();
        let base64 = json[0]["base64"].as_str().unwrap().to_owned();
        assert!(encode(&Frame::Blob(base64.into_bytes())).is_ok());
    }

    #[test]
    fn rejects_invalid_headers() {
        assert!(matches!(
            Frame::read(&mut &b"\xff\xff\xff\xffJ"[..]),
            Err(FrameError::TooLong { .. })
        ));
        assert_eq!(Frame::read(&mut &b"Linux zk1 6.1"[..]), Err(FrameError::Sort(b'x')));
        assert_eq!(Frame::read(&mut &b"\0\0\0"[..]), Err(FrameError::Truncated));
        assert_eq!(Frame::read(&mut &b"\0\0\0\x09J{}"[..]), Err(FrameError::Truncated));
    }

    #[test]
    #[cfg(feature = "controller")]
    fn deflated_frames_are_read_as_they_were() {
        let frames = [
            Frame::Blob(vec![1; 5000]),
            Frame::Json(vec![b' '; 50_000]),
            Frame::Json(b"{}".to_vec()),
        ];
        let deflated = deflate_frames(&frames.each_ref().map(|frame| encode(frame).unwrap()).concat(), drop).unwrap();
        assert!(deflated.len() < 6000);
        let mut stream = deflated.as_slice();
        assert_eq!([(); 3].map(|()| Frame::read(&mut stream).unwrap().unwrap()), frames);
    }
}
