type Hash = (password: string, salt: string) => string;

/** Hashes a password with the scheme and salt of `like`, an MD5 or crypt hash from an htpasswd file. */
export async function passwordHash(password: string, like: string): Promise<string> {
  const { default: hash } = await (like.startsWith('$') ? import('apache-md5') : import('apache-crypt'));
  return (hash as unknown as Hash)(password, like);
}
