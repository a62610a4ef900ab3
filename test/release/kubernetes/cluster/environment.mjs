import { api, NAMESPACE } from './api.mjs';

/** The variables that the manifest gives a pod's container. */
export async function environmentOf(metadata, spec) {
  const [{ env, envFrom }] = spec.containers;
  const variables = {};
  for (const { configMapRef } of envFrom) {
    const { data } = await api('GET', `${NAMESPACE}/configmaps/${configMapRef.name}`);
    Object.assign(variables, data);
  }
  for (const { name, value, valueFrom } of env) variables[name] = value ?? readField(metadata, valueFrom.fieldRef);
  return variables;
}

function readField(metadata, { fieldPath }) {
  const [, field, key] = /^metadata\.(\w+)(?:\['(.+)'\])?$/.exec(fieldPath);
  if (key === undefined) return metadata[field];
  return metadata[field][key] ?? '';
}
