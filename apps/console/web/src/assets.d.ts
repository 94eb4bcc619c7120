/** The bundler copies an imported image, and the import is its URL. */
declare module "*.svg" {
  const url: string;
  export default url;
}
