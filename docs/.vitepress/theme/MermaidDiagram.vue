<script setup lang="ts">
import { useData } from 'vitepress';
import { onMounted, ref, useId, watch } from 'vue';
// The prebuilt script is only copied. Bundling Mermaid's modules would take longer than the rest of the site.
import mermaidUrl from 'mermaid/dist/mermaid.min.js?url';

/** A wide diagram scrolls instead of shrinking until it is illegible. */
const MIN_SCALE = 0.64;

const { source } = defineProps<{ source: string }>();
const { isDark } = useData();
const id = useId();
const svg = ref('');
const minWidth = ref('0');

async function draw() {
  const mermaid = await loadMermaid(mermaidUrl);
  const theme = isDark.value ? 'dark' : 'default';
  mermaid.initialize({ startOnLoad: false, theme });
  svg.value = (await mermaid.render(`mermaid-${id}-${theme}`, source)).svg;
  const width = Number(/viewBox="\S+ \S+ (\S+)/.exec(svg.value)?.[1] ?? 0);
  minWidth.value = `${width * MIN_SCALE}px`;
}

onMounted(draw);
watch(isDark, draw);
</script>

<script lang="ts">
import type { Mermaid } from 'mermaid';

let loading: Promise<Mermaid> | undefined;

function loadMermaid(src: string): Promise<Mermaid> {
  loading ??= new Promise((resolve, reject) => {
    const script = Object.assign(document.createElement('script'), { src });
    script.addEventListener('load', () => resolve(Reflect.get(window, 'mermaid')));
    script.addEventListener('error', reject);
    document.head.append(script);
  });
  return loading;
}
</script>

<template>
  <div class="diagram" v-html="svg" />
</template>

<style scoped>
.diagram {
  margin: 16px 0;
  overflow-x: auto;
}

.diagram > :deep(svg) {
  min-width: v-bind(minWidth);
}

.diagram :deep(p) {
  line-height: inherit;
}
</style>
