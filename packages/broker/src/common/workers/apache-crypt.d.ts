declare module 'apache-crypt';
