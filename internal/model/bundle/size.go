package bundle

// MaxFile is the size limit of a bundle file in bytes: manifest, payload, header and signature.
const MaxFile = MaxManifest + MaxPayload + 4096
