# For an application from `nest new`. Copy the tarball into its folder and install it from there, so that package.json
# names a path that exists in the image:
#   npm install ./nestjs-gwyh-*.tgz
FROM node:26-alpine AS build
WORKDIR /app
COPY package.json package-lock.json nestjs-gwyh-*.tgz ./
# Do not omit optional dependencies: koffi provides segmentation offload. No compiler is needed.
RUN npm ci
COPY nest-cli.json tsconfig*.json ./
COPY src src
RUN npm run build && npm prune --omit=dev
# sodium-native ships binaries for every platform. Keep only the one that this base image loads.
RUN used=$(node -p "require('sodium-native'), Object.keys(require.cache).find(path => path.endsWith('.node'))") \
  && find "$(pwd -P)/node_modules/sodium-native/prebuilds" -type f ! -path "$used" -exec rm {} +

FROM node:26-alpine
ENV NODE_ENV=production
WORKDIR /app
COPY --from=build /app/package.json ./
COPY --from=build /app/node_modules node_modules
COPY --from=build /app/dist dist
USER 1000
# Not `npm start` or a shell, which would keep the stop signal from the application.
CMD ["node", "dist/main.js"]
