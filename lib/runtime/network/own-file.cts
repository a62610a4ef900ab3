/** A path from which to resolve this package's dependencies. `import.meta` would break an application's CommonJS bundle. */
export = (): string => __filename;
