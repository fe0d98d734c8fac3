const secret = /eyJ[\w-]+\.[\w-]*\.[\w-]*|(?<=^(?:tokenSecretKey|adminToken|metricsToken|clusterSecret|metadataCredentials)=)(?!file:).*/g;

/** A word of a command line as anybody may see it: without a token, or the value of a secret setting. */
export function withoutSecret(word: string): string {
  return word.replace(secret, '***');
}
